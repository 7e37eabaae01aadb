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
    COUNT_CASE(woken_in_snooze, woken && has_snooze(b, job->id));
    COUNT_CASE(woken_on_disk, woken && !op->step.known);
    COUNT_CASE(to_backoff, !woken && waits && job->failures && job->delay_ms);
    COUNT_CASE(to_delayed, !woken && waits && !job->failures && job->delay_ms);
    COUNT_CASE(to_blocked, blocked);
    COUNT_CASE(to_parked, job->state == JOB_PARKED);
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
        COUNT_CASE(lost_run, job.flags & JOB_SPENT);
    else
        count_signal_cases(b, op, &job);
}

void cases_count_batch(const struct batch *b, bool crashes)
{
    for (const struct op *op = b->ops; op < b->ops + b->op_count; op++) {
        if (op->type == OP_STEP)
            count_step_cases(b, op, crashes);
        if (op->type != OP_UPDATE)
            continue;
        const struct job_head *asked = &op->update.head, *stored = &op->update.stored;
        COUNT_CASE(closed_before_snooze,
                   is_snooze(op) && stored->id && stored->due_ms < asked->due_ms);
        COUNT_CASE(from_start, op->update.from_start && asked->flags & JOB_STEPS);
    }
}
