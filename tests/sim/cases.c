/* cases.c: counts the situations of cases.def that each commit and each worker has reached,
 * for the summary. It checks nothing. */
#include "tests/sim/cases.h"

#include "broker/core/jobs/inner.h"
#include "tests/sim/disk.h"
#include "tests/sim/model/model_flow.h"

static bool is_snooze(const struct op *op)
{
    return op->type == OP_UPDATE && op->update.attempt &&
           op->update.attempt->outcome == ATTEMPT_SNOOZED;
}

static bool has_snooze(const struct batch *b, uint64_t id)
{
    for (const struct op *op = b->ops; op < b->ops + b->op_count; op++)
        if (is_snooze(op) && op->update.head.id == id)
            return true;
    return false;
}

static void count_signal_cases(const struct batch *b, const struct op *op,
                               const struct job_head *job)
{
    bool blocked = job->flags & JOB_BLOCKED, waits = job->state == JOB_SCHEDULED && !blocked;
    bool woken = op->step.woken;
    COUNT_CASE(woken, woken);
    COUNT_CASE(passed_signal, op->step.list.steps->signals.len);
    COUNT_CASE(woken_in_snooze, woken && has_snooze(b, job->id));
    COUNT_CASE(woken_on_disk, woken && !op->step.known);
    COUNT_CASE(to_backoff, !woken && waits && job->failures && job->delay_ms);
    COUNT_CASE(to_delayed, !woken && waits && !job->failures && job->delay_ms);
    COUNT_CASE(to_blocked, blocked);
    COUNT_CASE(to_parked, job->state == JOB_PARKED);
}

static void count_write_cases(const struct op *op, const struct job_head *job)
{
    const struct step *step = op->step.list.steps;
    COUNT_CASE(lost_run, job->flags & JOB_SPENT);
    COUNT_CASE(call_repeated, step->type == STEP_CALL && step->state == STEP_OPEN &&
                                  step->first_run < step->last_run);
    COUNT_CASE(took_late, step->signals.len && step->signal_hash && step->deadline_ms &&
                              step->ended_ms >= step->deadline_ms);
}

static void count_submit_cases(const struct op *op)
{
    COUNT_CASE(call_submitted,
               op->submit.max_waiting && op->submit.spec->batch.len > JOB_ID_TEXT_BYTES);
    COUNT_CASE(grouped_run, op->submit.verdict && op->submit.stored_flags &&
                                op->submit.stored_flags[0] & JOB_BLOCKED);
    COUNT_CASE(handler_blocked, op->submit.failed.id && job_keys_exist(&op->submit.job_keys));
}

static void count_end_cases(const struct batch *b, const struct op *op)
{
    const struct op *next = op + 1 < b->ops + b->op_count ? op + 1 : op;
    COUNT_CASE(superseded, slice_is(op->end.rows->code, "superseded"));
    COUNT_CASE(waited_to_stop, op->end.rows->by_hand && next->type == OP_VERDICT &&
                                   next->verdict.verdict->row.verdict == VERDICT_WAITING);
}

static void count_step_cases(const struct batch *b, const struct op *op, bool crashes)
{
    struct job_head job;
    COUNT_CASE(disk_full, op->result == MUSTER_EDISK_RESERVE || op->result == MUSTER_ENOSPACE);
    if (op->result || op->step.duplicate ||
        !model_read_job_head(store_engine(disk.store), op->step.request->id, &job))
        return;
    COUNT_CASE(woken_in_crash, op->step.woken && crashes);
    if (op->step.request->run)
        count_write_cases(op, &job);
    else
        count_signal_cases(b, op, &job);
}

void cases_count_batch(const struct batch *b, bool crashes)
{
    for (const struct op *op = b->ops; op < b->ops + b->op_count; op++) {
        COUNT_CASE(census_slice, op->type == OP_CENSUS && !op->census.complete);
        if (op->type == OP_STEP)
            count_step_cases(b, op, crashes);
        if (op->type == OP_SUBMIT && op->result == 0)
            count_submit_cases(op);
        if (op->type == OP_END)
            count_end_cases(b, op);
        if (op->type != OP_UPDATE)
            continue;
        world.tally.features[FEATURE_framework_retries] +=
            op->update.attempt && slice_is(op->update.attempt->code, RETRIED_CODE);
        const struct job_head *asked = &op->update.head, *stored = &op->update.stored;
        COUNT_CASE(gave_way, asked->state == JOB_PARKED && !op->update.attempt);
        COUNT_CASE(closed_before_snooze,
                   is_snooze(op) && stored->id && stored->due_ms < asked->due_ms);
        COUNT_CASE(unreported, asked->flags & JOB_STEPS && op->update.attempt &&
                                   slice_is(op->update.attempt->message, RUN_UNREPORTED_TEXT));
        COUNT_CASE(from_start, op->update.from_start && asked->flags & JOB_STEPS);
    }
}

/* ---- failing workers ---- */

/* `now` is NULL if the breaker is gone. */
static void count_breaker_cases(const struct breaker *was, const struct breaker *now)
{
    bool closed = now && was->state == BREAKER_ON_TRIAL && now->state == BREAKER_CLOSED;
    COUNT_CASE(on_trial, now && now->state == BREAKER_ON_TRIAL && was->state == BREAKER_CLOSED);
    COUNT_CASE(trial_job,
               now && was->state != BREAKER_CLOSED && now->runs.paused_ms != was->runs.paused_ms);
    COUNT_CASE(forgiven, !now && was->state == BREAKER_ON_TRIAL);
    COUNT_CASE(set_aside, now && now->state == BREAKER_SET_ASIDE && was->state != now->state);
    COUNT_CASE(returned, !now && was->state == BREAKER_SET_ASIDE);
    COUNT_CASE(trial_closed, closed && !now->runs.vouched);
    COUNT_CASE(vouched, closed && now->runs.vouched);
}

void cases_count_breakers(const struct core *core)
{
    static struct breaker seen[WORKERS][NAMES];
    for (unsigned w = 0; w < world.plan.workers; w++) {
        const struct session *s = session_find(core, world.known_workers[w].session);
        for (unsigned k = 0; k < NAMES; k++) {
            const struct breaker *b =
                s ? breaker_find(s, BREAKER_RUNS, slice_str(kind_names[k])) : NULL;
            if (s && s->state != SESSION_LAPSED)
                count_breaker_cases(&seen[w][k], b);
            if (b || seen[w][k].state != BREAKER_CLOSED)
                seen[w][k] = b ? *b : (struct breaker){0};
        }
    }
}

void cases_count_jobs_sent(const struct core *core, const struct action *a)
{
    for (uint32_t i = 0; i < a->jobs.count; i++) {
        const struct lane *lane = lane_at(core, a->jobs.jobs[i]->head.lane);
        COUNT_CASE(last_able, lane_able_servers(lane) == 0 &&
                                  breaker_is_open(a->jobs.session, BREAKER_RUNS, lane->kind));
    }
}
