/* log_requests.h: the part of the session's state machine that sends logs of running jobs on
 * request. LOG is answered with LOG_PART when there is something new, or when its time is over. */
#ifndef WORKER_LIB_SESSION_LOG_REQUESTS_H
#define WORKER_LIB_SESSION_LOG_REQUESTS_H

#include "worker/lib/session/worker_core.h"

/* Keeps a LOG request for log_requests_answer(). If the job is not here, or too many requests are
 * waiting, the request gets an empty answer at once. */
void log_requests_add(struct worker_core *c, const struct msg *m, uint64_t now);
/* Answers the requests whose job has logged more, or whose time is over. Call this after sending
 * results, so that the client's next request finds them in the store. */
void log_requests_answer(struct worker_core *c, uint64_t now);
/* Returns the earliest time at which a request must be answered; UINT64_MAX: none is waiting. */
uint64_t log_requests_next_due_ms(const struct worker_core *c);
/* Answers the requests for a job whose run is over, with the rest of its log. Call this before the
 * job is freed. */
void log_requests_on_job_end(struct worker_core *c, const struct job *job);
/* Drops all requests without an answer. The broker forgets them with the connection, and at each
 * HELLO. */
void log_requests_drop_all(struct worker_core *c);

#endif
