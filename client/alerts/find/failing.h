/* failing.h: decides which jobs are events of job.failing. */
#ifndef CLIENT_ALERTS_FIND_FAILING_H
#define CLIENT_ALERTS_FIND_FAILING_H

#include "client/alerts/rules/rules.h"

#define REPLACED_JOBS 1024

/* When the last two failed jobs were cancelled, by the hash of their unique key or schedule. */
struct replaced_jobs {
    struct replaced_job {
        uint64_t key, last_ms, previous_ms;
    } by_key[REPLACED_JOBS];
};

/* The fewest failures with which a job that will be retried can be an event of this rule. */
uint64_t failing_least_failures(const struct rule *rule);
/* Returns when the job became an event of this rule, or 0 if it is none. `failure` is the job's
 * field_job_last_failure(). */
uint64_t failing_event_ms(const struct rule *rule, struct slice job, struct slice failure,
                          struct replaced_jobs *seen);

#endif
