/* runclock.c: heartbeats only prove that a worker is alive, so the broker itself ends runs that
 * exceed their run_timeout. It uses a wheel with one slot per second; a run that ends in time costs
 * two list operations. */
#include "broker/core/jobs/inner.h"
#include "proto/base/compare.h"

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

void run_clock_schedule(struct core *core, struct job *job)
{
    uint64_t second = max_u64(overdue_ms(job) / 1000, core->clock_second);
    list_remove(&job->clock);
    list_push_back(&core->clock[second % CLOCK_SLOTS], &job->clock);
}

void run_clock_add(struct core *core, struct job *job)
{
    uint64_t ran = core_serving_ms(core) - job->granted_ms, left = total_left_ms(core, job);
    job->limit_ms = job->spec->run_timeout_ms;
    if (left < UINT64_MAX && ran + left < job->limit_ms)
        job->limit_ms = (uint32_t)(ran + left);
    run_clock_schedule(core, job);
}

void run_clock_extend(struct core *core, struct job *job, uint64_t ms)
{
    job->limit_ms = (uint32_t)min_u64(job->limit_ms + ms, RUN_TIMEOUT_MAX_MS);
    run_clock_schedule(core, job);
}
