/* cases.c: counts what each commit has done to jobs with steps, for the summary. It checks
 * nothing. */
#include "tests/sim/cases.h"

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
    COUNT_CASE(handler_blocked, op->submit.failed.id && job_keys_exist(&op->submit.job_keys));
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
        if (op->type == OP_STEP)
            count_step_cases(b, op, crashes);
        if (op->type == OP_SUBMIT && op->result == 0)
            count_submit_cases(op);
        if (op->type != OP_UPDATE)
            continue;
        const struct job_head *asked = &op->update.head, *stored = &op->update.stored;
        COUNT_CASE(closed_before_snooze,
                   is_snooze(op) && stored->id && stored->due_ms < asked->due_ms);
        COUNT_CASE(unreported, asked->flags & JOB_STEPS && op->update.attempt &&
                                   slice_is(op->update.attempt->message, RUN_UNREPORTED_TEXT));
        COUNT_CASE(from_start, op->update.from_start && asked->flags & JOB_STEPS);
    }
}
