/* start_failures.h: kinds of jobs that a worker's host fails to start, for people. */
#ifndef BROKER_CORE_JOBS_START_FAILURES_H
#define BROKER_CORE_JOBS_START_FAILURES_H

#include "broker/core/core.h"

/* A kind whose last job did not start there. */
struct start_failure_view {
    struct slice kind, code, message; /* code and message: of the last failure */
    uint64_t since_ms;                /* Unix ms */
    uint64_t retry_ms;                /* no job before this; 0: it gets jobs as usual */
};
/* Iterates over the faults of the current worker of core_worker_next(): *at starts as 0; returns
 * false at the end. */
bool core_worker_start_failure(const struct core *core, const void *cursor, size_t *at,
                               struct start_failure_view *ret);

#endif
