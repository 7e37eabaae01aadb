/* replay.h: handlers with durable steps. Each is a program of its own, as with --app, so it goes on
 * while its worker is paused, and may outlive its run. */
#ifndef TESTS_SIM_REPLAY_H
#define TESTS_SIM_REPLAY_H

#include "proto/model/step.h"
#include "tests/sim/world.h"

/* A step in a handler's code. */
struct coded_step {
    struct slice name;
    enum step_type type;
    uint64_t timeout_ms; /* of a sleep, wait or call; 0: none */
    unsigned signals;    /* that a wait names: a bit for each of step_names */
    bool marks_tries;    /* a step of type run is written before each try, too */
};

/* Step `index` of the job's handler, for any index below JOB_STEPS_MOST. The handler may have fewer
 * steps, or none. */
struct coded_step replay_step_definition(uint64_t id, unsigned index);

/* One run of a handler. */
struct replay {
    struct process *worker; /* is woken when it has ended; NULL: it has outlived its run */
    uint64_t id;
    uint32_t run;
    char queue[NAME_BYTES];
    bool ended;
    enum outcome outcome; /* OUTCOME_COMPLETED: it is past its last step */
    uint64_t delay_ms;    /* of a snooze */
    bool died;            /* it has failed by ending its process */
    /* only for replay.c */
    unsigned at; /* the index of its step */
    bool closed[JOB_STEPS_MOST];
    uint64_t tries[JOB_STEPS_MOST]; /* that have ended */
    bool has_new_keys;
    bool trying; /* its request is the mark before a try */
};

/* NULL: the job has no steps. The caller owns it until replay_detach_from_worker(). */
struct replay *replay_begin(struct process *worker, uint64_t id, uint32_t run, struct slice queue);
/* Its run has ended, or its worker has. `r` may be NULL. */
void replay_detach_from_worker(struct replay *r);

#endif
