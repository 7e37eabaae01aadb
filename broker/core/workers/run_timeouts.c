/* run_timeouts.c: ends the runs that have exceeded their time limit. runclock.c keeps them in a
 * timer wheel. */
#include "broker/core/workers/inner.h"

static void time_out_run(struct core *core, struct job *job)
{
    struct session *s = job->session;
    uint64_t id = job->head.id, after = 0;
    uint32_t run = job->head.run;
    struct run_end end = {
        .code = slice_str("timeout"), .message = slice_str(RUN_UNREPORTED_TEXT), .exit_status = -1};
    if (job->place == PLACE_STOPPING) {
        job_stopped(core, job, NULL);
    } else {
        apply_outcome(core, job, OUTCOME_TIMEOUT, &end, NULL);
        after = job->batch;
    }
    session_refresh(core, s);
    tell_abandon(core, s, id, run, after);
}

void time_out_overdue_runs(struct core *core)
{
    uint64_t now = core_serving_ms(core);
    uint64_t last = now / 1000;
    if (last - core->clock_second > CLOCK_SLOTS)
        core->clock_second = last - CLOCK_SLOTS;
    while (core->clock_second < last) {
        struct list *slot = &core->clock[core->clock_second++ % CLOCK_SLOTS];
        LIST_FOREACH_SAFE (it, slot) {
            struct job *job = CONTAINER_OF(it, struct job, clock);
            if (overdue_ms(job) < now && !job->unsent)
                time_out_run(core, job);
        }
    }
}
