/* run_timeouts.c: ends the runs that have exceeded their time limit. runclock.c keeps them in a
 * timer wheel. */
#include "broker/core/workers/inner.h"

#define POSTPONE_MAX_MS 3600000 /* so that a busy link cannot keep a hung run forever */

/* Whether the worker cannot deliver results now: it is silent but within its max-silence,
 * or the RESULTS_ACK that it needs first waits for the store or behind jobs. */
static bool results_are_held_up(const struct core *core, const struct session *s)
{
    bool may_be_silent = s->max_silence_ms > core->options.lease_ms;
    return (may_be_silent && session_is_silent(core, s)) || s->batch > core->batch_stored ||
           s->flight.probe_count > 0;
}

/* Results arrive in the order in which runs end. If a run that ended well after this one's
 * time limit has been reported, this run did not end in time. */
static bool result_may_be_on_its_way(const struct core *core, const struct job *job)
{
    const struct session *s = job->session;
    uint64_t now = core_serving_ms(core);
    bool overtaken = s->reported_ms > overdue_ms(job) - RUN_TIMEOUT_GRACE_MS / 2;
    return now < s->link_busy_until_ms && !overtaken && now < overdue_ms(job) + POSTPONE_MAX_MS;
}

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

static void judge_overdue_run(struct core *core, struct job *job)
{
    if (results_are_held_up(core, job->session))
        session_expect_results(core, job->session);
    if (result_may_be_on_its_way(core, job))
        run_clock_schedule(core, job);
    else
        time_out_run(core, job);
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
                judge_overdue_run(core, job);
        }
    }
}
