/* job_batch_state.h: the states of a batch of jobs, and their names. */
#ifndef PROTO_MODEL_JOB_BATCH_STATE_H
#define PROTO_MODEL_JOB_BATCH_STATE_H

#include "proto/base/slice.h"

enum job_batch_state {
    JOB_BATCH_OPEN,
    JOB_BATCH_RUNNING,
    JOB_BATCH_PARKED,
    JOB_BATCH_FAILED,
    JOB_BATCH_COMPLETED,
    JOB_BATCH_STATE_COUNT
};

static inline const char *job_batch_state_name(enum job_batch_state state)
{
    static const char *const names[JOB_BATCH_STATE_COUNT] = {"open", "running", "parked", "failed",
                                                             "completed"};
    return names[state];
}

/* Returns JOB_BATCH_STATE_COUNT if there is no such state. */
static inline enum job_batch_state job_batch_state_parse(struct slice name)
{
    enum job_batch_state state = JOB_BATCH_OPEN;
    while (state < JOB_BATCH_STATE_COUNT && !slice_is(name, job_batch_state_name(state)))
        state++;
    return state;
}

#endif
