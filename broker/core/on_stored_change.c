/* on_stored_change.c: continues when a change of jobs/change.c is durable. The job moves to its new
 * place, or those who wait for its end are notified. */
#include "broker/core/requests/inner.h"

/* Notifies everything that waits for the end of a job, once that end is durable. Parking counts as
 * an end; a parked job comes here again after another run, and with JOB_STATE_COUNT when it is
 * deleted. */
static void notify_job_ended(struct core *core, const struct job *job, const struct done_row *end)
{
    if (job->head.flags & JOB_NOTIFY)
        done_tell(core, job, end);
    if (core->waiters.count > 0)
        waiters_job_ended(core, end->id);
    if (job->head.flags & JOB_SCHEDULE)
        run_ended(core, job);
}

static void place_or_forget_stored_job(struct core *core, struct job *job, const struct op *op)
{
    const struct record *r = op->update.record;
    if (op->update.stored.id)
        job->head = op->update.stored;
    if (job->head.flags & JOB_BLOCKED) {
        job_forget(core, job);
    } else if (job->head.state == JOB_READY) {
        if (r)
            job_set_args(job, op->memory, r->args, r->checkpoint);
        window_place(core, job);
    } else if (job->head.state == JOB_SCHEDULED) {
        if (job->head.flags & JOB_SCHEDULE)
            run_delayed(core, job->head.id);
        due_place(core, job);
    } else {
        struct done_row row = {
            .number = op->update.done_number, .id = job->head.id, .state = job->head.state};
        if (op->update.attempt) {
            row.code = op->update.attempt->code;
            row.message = op->update.attempt->message;
        }
        notify_job_ended(core, job, &row);
        job_forget(core, job);
    }
}

/* The store had already deleted the job, for space or because of its age. */
static void forget_deleted_job(struct core *core, struct job *job)
{
    if (job->head.flags & JOB_SCHEDULE)
        run_ended(core, job);
    job_forget(core, job);
}

/* Counts one of the job's changes as stored. `ended_run`: the change has ended a run. */
static void count_down_pending_change(struct core *core, struct job *job, uint32_t number,
                                      bool ended_run)
{
    CORE_CHECK(core, job->changes > 0, "the store has answered a change that its job never had");
    job->changes--;
    if (!ended_run)
        return;
    struct lane *lane = lane_at(core, number);
    lane->uncommitted_ends--;
    /* Starts that wait for a commit can make uncommitted_ends negative, but `out` includes each of
     * them. */
    CORE_CHECK(core, (int64_t)lane->out + lane->uncommitted_ends >= 0,
               "a lane has counted fewer ended runs than were stored");
}

/* Counts a job's change as stored. After the last one, the job is placed or forgotten. */
void on_stored_update(struct core *core, struct op *op)
{
    struct job *job = op->update.job;
    const struct record *r = op->update.record;
    if (r && op->update.needs_args)
        job_set_args(job, op->memory, r->args, r->checkpoint);
    if (op->update.needs_args) /* see waits_for_reads() */
        core->dispatch_wanted = true;
    if (op->update.starts && op->update.stored.state == JOB_SCHEDULED && job->unsent)
        (void)job_leave(core, job); /* the store has postponed or blocked this start */
    count_down_pending_change(core, job, job->head.lane, op->update.ran);
    if (job->changes == 0 && job->place == PLACE_NONE) {
        if (op->result == MUSTER_ENOTFOUND)
            forget_deleted_job(core, job);
        else
            place_or_forget_stored_job(core, job, op);
    }
}

void on_stored_args(struct core *core, struct op *op)
{
    on_stored_update(core, op);
}

static void count_and_publish_end(struct core *core, const struct end_row *row,
                                  const struct job *job)
{
    static const uint8_t topics[JOB_STATE_COUNT] = {[JOB_COMPLETED] = TOPIC_JOB_COMPLETED,
                                                    [JOB_CANCELLED] = TOPIC_JOB_CANCELLED,
                                                    [JOB_EXPIRED] = TOPIC_JOB_EXPIRED};
    if (row->state == JOB_STATE_COUNT)
        return;
    if (row->state == JOB_COMPLETED) {
        struct lane *lane = lane_at(core, row->lane);
        meter_count(core, lane, RATE_COMPLETED, 1);
        meter_latency(core, lane->queue, LATENCY_TOTAL, core_us_since(core, row->created_ms));
    }
    if (core->watched)
        publish_job(core, topics[row->state], 0, &job->head, row->worker, row->code);
}

void on_stored_end(struct core *core, struct op *op)
{
    for (uint32_t i = 0; i < op->end.count; i++) {
        struct end_row *row = &op->end.rows[i];
        struct job *job = row->job;
        CORE_CHECK(core, row->id == job->head.id, "a stored end belongs to another job");
        count_and_publish_end(core, row, job);
        notify_job_ended(core, job,
                         &(struct done_row){.number = row->done_number,
                                            .id = row->id,
                                            .state = row->state,
                                            .result = row->result,
                                            .code = row->code,
                                            .message = row->message});
        count_down_pending_change(core, job, row->lane, row->ran);
        if (job->changes == 0 && job->place == PLACE_NONE)
            job_forget(core, job);
    }
}
