/* fleet.h: runs a list of jobs over many workers in virtual time, while workers, inputs or a
 * service that the jobs need are broken. */
#ifndef TESTS_UNIT_BROKER_CORE_FLEET_H
#define TESTS_UNIT_BROKER_CORE_FLEET_H

#include <stdbool.h>
#include <stdint.h>

#define FLEET_WORKERS_MOST 12

/* From `from` until just before `until`. */
struct fleet_span {
    uint64_t from, until;
};

struct fleet_plan {
    uint32_t workers, slots, jobs, attempts;
    uint32_t kinds; /* the jobs take turns among them */
    uint32_t set_aside_after;
    uint32_t failure_ms; /* of a run that fails */
    uint32_t run_ms;     /* of a job that completes, give or take a fifth */
    uint32_t every_ms;   /* between two submits of one job; 0: all jobs are submitted at once */
    uint32_t burst;      /* with `every_ms`: this many more jobs are submitted at the start */
    uint32_t groups;     /* the jobs are ordered within this many groups; 0: they have none */
    uint32_t broken;     /* this many workers, which connect first, fail every job */
    struct fleet_span broken_ms;
    struct fleet_span outage_ms;  /* every job fails on every worker */
    struct fleet_span bad_inputs; /* these jobs fail on every worker */
    uint32_t failure_percent;     /* of all runs */
    bool parks;                   /* a handler that fails asks for no retry */
    uint64_t resume_ms;           /* when a person resumes all workers; 0: never */
};

/* Times count from the start of the run. */
struct fleet_outcome {
    uint32_t completed;
    uint64_t ms;
    uint32_t broken_named, sound_named, recovered; /* worker.failing and worker.recovered */
    uint64_t named_ms, recovered_ms;               /* of the last such events */
    uint64_t idle_ms; /* the longest that a slot of a sound worker was free while jobs were ready */
};

/* Twelve workers with two slots, and 401 jobs of a second with one attempt. Nothing fails. */
struct fleet_plan fleet_plan_default(void);
/* Runs until every job has completed or is parked. */
struct fleet_outcome fleet_run(const struct fleet_plan *plan, uint64_t seed);

#endif
