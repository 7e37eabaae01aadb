/* start_failures.h: lists the kinds of jobs that a worker's host fails to start, for `muster
 * workers`. */
#ifndef BROKER_CORE_JOBS_START_FAILURES_H
#define BROKER_CORE_JOBS_START_FAILURES_H

#include "broker/core/core.h"

/* A kind whose last job did not start at the worker. */
struct start_failure_view {
    struct slice kind, code, message; /* code and message: of the last failure */
    uint64_t since_ms;                /* Unix ms */
    uint64_t retry_ms; /* Unix ms of the next trial; 0: the worker gets jobs as usual */
};
/* Iterates over the start failures of the worker at `cursor`, which is from core_worker_next(). Set
 * *at to 0 first. Returns false at the end. */
bool core_next_start_failure(const struct core *core, const void *cursor, size_t *at,
                             struct start_failure_view *ret);

#endif
