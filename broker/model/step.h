/* step.h: a durable step of a job, and what a run or a signal asks of it. Slices are borrowed. */
#ifndef BROKER_MODEL_STEP_H
#define BROKER_MODEL_STEP_H

#include "proto/model/step.h"

#define STEP_NO_TIMEOUT UINT64_MAX
#define STEP_NOT_RUNNING_TEXT                                                                      \
    "this run is no longer active: the job has ended, is waiting, or has started a later run"

/* By how many jobs calls may exceed their queue's max_waiting. */
#define CALL_ROOM(max_waiting) (10000 + 10 * (uint64_t)(max_waiting))

struct step {
    struct slice name;
    uint8_t type;         /* enum step_type */
    uint8_t state;        /* enum step_state */
    uint32_t number;      /* 1, 2, ... in the order in which the job's steps were made */
    uint32_t first_run;   /* the run that created the step; 0: a signal did */
    uint32_t last_run;    /* the last run that tried it, or waited for it */
    uint32_t tries;       /* runs that have tried a STEP_RUN */
    uint64_t started_ms;  /* Unix ms */
    uint64_t ended_ms;    /* Unix ms; 0: it is open */
    uint64_t deadline_ms; /* by the clock for delays; 0: none */
    uint64_t left_ms;     /* from the read until the deadline; not stored */
    uint64_t signal_hash; /* of the signal that closed the step, to recognize a repeat; or 0 */
    uint32_t value_bytes; /* size of the value, even if that is left out here */
    struct slice value;   /* one msgpack value; empty: nil, or left out */
    struct slice code, message; /* why it failed, or why its last try did */
    /* The signals that end a STEP_WAIT, one name per line; once one has, only that one. Empty: the
     * signal with the step's own name ends it. */
    struct slice signals;
};

struct step_list {
    struct step *steps; /* by number */
    uint32_t count;
};

/* The content of a STEPS, STEP or SIGNAL message. STEPS has only `id` and `run`. */
struct step_request {
    uint64_t id;
    uint32_t run; /* 0: a signal */
    struct slice name, value, code, message;
    uint8_t type, state; /* the step's new type and state; a signal may also close other types */
    uint64_t timeout_ms; /* or STEP_NO_TIMEOUT */
    uint64_t took_ms;
    struct slice signals; /* as in struct step */
    struct slice origin;  /* of the only step that a signal may close; empty: any with the name */
    uint32_t max_bytes;   /* limit for the values of all the job's steps together */
};

/* Whether the job can sleep until this step closes. */
static inline bool step_is_open_wait(const struct step *step)
{
    return step->state == STEP_OPEN && step->type != STEP_RUN;
}

static inline bool step_has_origin(const struct step *step, struct slice origin)
{
    char own[STEP_ORIGIN_BYTES];
    step_format_run_and_number(step->first_run, step->number, own);
    return slice_is(origin, own);
}

/* Whether a try has begun, and nothing is known of its end. */
static inline bool step_is_trying(const struct step *step)
{
    return step->type == STEP_RUN && step->state == STEP_OPEN &&
           (slice_is(step->code, STEP_CODE_TRYING) || slice_is(step->code, STEP_CODE_LAST_TRY));
}

#endif
