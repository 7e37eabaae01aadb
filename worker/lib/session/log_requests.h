/* log_requests.h: the part of the session's state machine that sends logs of running jobs on
 * request. LOG is answered with LOG_PART when there is something new, or when its time is over. */
#ifndef WORKER_LIB_SESSION_LOG_REQUESTS_H
#define WORKER_LIB_SESSION_LOG_REQUESTS_H

#include "worker/lib/session/worker_core.h"

void log_requests_take(struct worker_core *c, const struct msg *m, uint64_t now);
/* Answers the questions that can be answered. Call this after sending results, so that a follow-up
 * question finds what is stored. */
void log_requests_answer(struct worker_core *c, uint64_t now);
uint64_t log_requests_due(const struct worker_core *c);
/* The job's run is over: sends the rest to clients that have read part of its log. Call this before
 * the job is freed. */
void log_requests_end(struct worker_core *c, const struct job *job);
/* The broker has forgotten these questions. */
void log_requests_drop(struct worker_core *c);

#endif
