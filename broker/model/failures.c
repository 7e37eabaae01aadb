/* failures.c: forgives a job's failures, and counts those that use no attempt. */
#include "broker/model/failures.h"

#include "proto/base/limits.h"

void failures_forgive(struct job_head *h, uint32_t max_attempts)
{
    uint64_t most = (uint64_t)max_attempts * ADVANCES_MAX;
    uint32_t used = job_used_attempts(h);
    uint64_t all = (uint64_t)h->forgiven + used + h->losses + 1;
    if (h->flags & JOB_ADVANCED && all < most) {
        h->forgiven += used + h->losses;
        h->failures -= used;
        h->losses = 0;
    }
    h->flags &= ~(uint32_t)JOB_ADVANCED;
}

void failures_add_uncounted(struct job_head *h, uint32_t max_attempts)
{
    h->flags |= JOB_ADVANCED;
    failures_forgive(h, max_attempts);
    if (job_used_attempts(h) > 0)
        return;
    h->failures++;
    h->flags |= JOB_UNCOUNTED;
}

void failures_drop_uncounted(struct job_head *h)
{
    h->failures = job_used_attempts(h);
    h->flags &= ~(uint32_t)JOB_UNCOUNTED;
}
