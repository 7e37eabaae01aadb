/* runclock.c: heartbeats only prove that a worker is alive, so the broker itself ends runs that
 * exceed their run_timeout. It uses a wheel with one slot per second; a run that ends in time costs
 * two list operations. */
#include "broker/core/jobs/inner.h"

/* Time until its total_timeout expires; UINT64_MAX: it has none. */
static uint64_t total_left_ms(const struct core *core, const struct job *job)
{
    uint64_t ends = total_ends_ms(&job->head, job->spec), now = core_smooth_ms(core);
    return ends == UINT64_MAX ? ends : ends > now ? ends - now : 0;
}

uint32_t run_limit_ms(const struct core *core, const struct job *job)
{
    uint64_t left = total_left_ms(core, job);
    return left >= job->spec->run_timeout_ms ? job->spec->run_timeout_ms
                                             : (uint32_t)(left ? left : 1);
}

/* The worker ends it first: SIGTERM, SIGKILL, then the report. */
uint64_t overdue_ms(const struct job *job)
{
    return job->granted_ms + job->limit_ms + RUN_TIMEOUT_GRACE_MS;
}

/* A run that was adopted may already be overdue; it is found in the next slot. */
void run_clock_add(struct core *core, struct job *job)
{
    uint64_t ran = core_serving_ms(core) - job->granted_ms, left = total_left_ms(core, job);
    job->limit_ms = job->spec->run_timeout_ms;
    if (left < UINT64_MAX && ran + left < job->limit_ms)
        job->limit_ms = (uint32_t)(ran + left);
    uint64_t second = overdue_ms(job) / 1000;
    if (second < core->clock_second)
        second = core->clock_second;
    list_push_back(&core->clock[second % CLOCK_SLOTS], &job->clock);
}
