/* failures.h: which of a job's failures and losses count against its limits. */
#ifndef BROKER_MODEL_FAILURES_H
#define BROKER_MODEL_FAILURES_H

#include "broker/model/job.h"

/* Call this before counting a failure or loss. If the job's checkpoint has changed since the last
 * one, its counters start again from 0, because long jobs fail now and then. ADVANCES_MAX limits
 * the total. */
void failures_forgive(struct job_head *h, uint32_t max_attempts);
/* Counts a failure that uses no attempt. A job has only one count, so its other failures are
 * forgiven first. If they are past ADVANCES_MAX, their count stays as it is. */
void failures_add_uncounted(struct job_head *h, uint32_t max_attempts);
/* Forgets such failures, so that the count is of used attempts again. */
void failures_drop_uncounted(struct job_head *h);

#endif
