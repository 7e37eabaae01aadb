/* rebuild_jobs.c: stores each live job in the state in which it was found, and parks those that
 * must not run unless a person says so. */
#include <stdio.h>

#include "broker/store/flow/inner.h"
#include "broker/store/salvage/rebuild.h"
#include "proto/base/text/text.h"

#define REASON_BYTES 320

/* A job never loses its row by ID. So if it has one, a whole copy of the job in READY is
 * outdated. */
int rebuild_decode_live_job(struct rebuild *r, enum table table, struct slice key,
                            struct slice value, struct found_job *ret)
{
    struct record *job = &ret->record, later;
    bool is_ref = false;
    int error = table == TABLE_JOB ? job_row_decode(r->from, key, value, job)
                                   : ready_decode(r->from, key, value, job, &is_ref);
    if (error || (!is_ref && (!job->head.id || job->head.lane - 1 >= LANE_NUMBER_MAX))) {
        r->dropped[table] = true;
        return MUSTER_ENOTFOUND;
    }
    if (is_ref || idmap_get(&r->finished, job->head.id))
        return MUSTER_ENOTFOUND;
    if (table == TABLE_READY && rebuild_row_found(r, job_get(r->from, job->head.id, &later)))
        return MUSTER_ENOTFOUND;
    ret->origin = remains_job_origin(r->remains, table, job->head.id);
    ret->has_row = table == TABLE_JOB || job->spec.group_key.len || job->head.flags & JOB_SCHEDULE;
    return 0;
}

/* ---- groups ---- */

static bool can_own_group(struct rebuild *r, uint64_t id, struct slice group)
{
    struct key k;
    struct record job;
    if (!rebuild_row_found(r, job_get(r->from, id, &job)) || idmap_get(&r->finished, id))
        return false;
    const struct lane *lane = idmap_get(&r->lanes, job.head.lane);
    return lane && job.spec.ordered && !(job.head.flags & JOB_AWAITS) &&
           slice_eq(key_group(&k, lane->queue_name, job.spec.group_key), group);
}

static int copy_group(struct rebuild *r, enum table table, struct slice key, struct slice value)
{
    struct dec d;
    struct group_record group;
    struct slice queue, name;
    if (!key_group_split(key, &queue, &name) || !name.len || !frame_open(table, key, value, &d) ||
        !group_decode(&d, &group)) {
        r->dropped[table] = true;
        return 0;
    }
    bool is_stray = remains_is_stray_setting(r->remains, value);
    if (is_stray)
        rebuild_report_note(r, NOTE_OUTDATED, "may be outdated: limit for group %.*s in queue %.*s",
                            SLICE_FMT(name), SLICE_FMT(queue));
    if (is_stray || !can_own_group(r, group.state.owner, key))
        group.state.owner = 0;
    return group_restore_settings(r->to, key, &group.state);
}

/* ---- parking ---- */

/* Records the job's attempt number `head->attempts` as a failure with this reason. */
static int write_failed_attempt(struct rebuild *r, const struct job_head *head, const char *reason)
{
    const struct attempt attempt = {.number = head->attempts,
                                    .run = head->run,
                                    .outcome = ATTEMPT_FAILED,
                                    .exit_status = -1,
                                    .ended_ms = r->to->now_ms,
                                    .code = slice_str(SALVAGED_CODE),
                                    .message = slice_str(reason)};
    return attempt_put(r->to, head->id, &attempt);
}

static int park_job(struct rebuild *r, struct found_job *job, const char *reason)
{
    char id[JOB_ID_TEXT_BYTES];
    struct job_head *head = &job->record.head;
    struct slice batch = job->record.spec.batch;
    head->attempts++;
    int error = write_failed_attempt(r, head, reason);
    head->run++;
    job->has_row = true;
    head->state = JOB_PARKED;
    head->due_ms = r->to->now_ms;
    head->delay_ms = 0;
    head->flags &=
        ~(uint32_t)(JOB_BLOCKED | JOB_RESERVED | JOB_CHARGED | JOB_SPENT | JOB_AT | JOB_ASLEEP);
    head->flags &= ~(uint32_t)(JOB_OVERTAKEN | JOB_SUPERSEDED); /* a retry is meant to run it */
    job_id_format(head->id, id);
    rebuild_report_note(r, NOTE_PARKED, "parked: job %s: %s", id, reason);
    return error || !batch.len ? error
                               : job_batch_change_member_state(r->to, batch, head->id,
                                                               MEMBER_PENDING, MEMBER_PARKED);
}

static int pause_queue_for_strays(struct rebuild *r, const struct lane *lane)
{
    struct queue_balance *balance = rebuild_find_queue_job_counts(r, lane);
    if (balance->held_back)
        return 0;
    balance->held_back = true;
    rebuild_report_note(r, NOTE_PAUSED,
                        "paused: queue %.*s has older copies of scheduled or ordered jobs; review "
                        "them before resuming the queue",
                        SLICE_FMT(lane->queue_name));
    return rebuild_pause_queue(r, lane);
}

/* A job whose time has not come cannot have run, and would lose that time by being parked. */
static bool is_not_yet_due(const struct rebuild *r, const struct job_head *head)
{
    return head->state == JOB_SCHEDULED && head->due_ms > r->to->now_ms && !head->attempts;
}

static void report_unchanged_job(struct rebuild *r, const struct job_head *head, const char *reason)
{
    char id[JOB_ID_TEXT_BYTES];
    job_id_format(head->id, id);
    rebuild_report_note(r, NOTE_STILL, "still %s: job %s: %s",
                        job_state_name((enum job_state)head->state), id, reason);
}

/* Parks a job of which only an older copy is left. A job that is not yet due is not parked, and an
 * ordered job could be overtaken while it is parked, so in these two cases the queue is paused. */
static int hold_back_stale_job(struct rebuild *r, const struct lane *lane, struct found_job *job)
{
    const struct job_head *head = &job->record.head;
    bool early = is_not_yet_due(r, head);
    int error = early || job->record.spec.ordered ? pause_queue_for_strays(r, lane) : 0;
    if (error)
        return error;
    if (!early && head->state != JOB_PARKED)
        return park_job(r, job, "only an older copy was found, so the job may have already ended");
    report_unchanged_job(r, head,
                         early ? "only an older copy was found, so the job may have been cancelled"
                               : "only an older copy was found, so the job may have been deleted");
    return 0;
}

static int park_or_report_lost_steps(struct rebuild *r, struct found_job *job)
{
    static const char reason[] =
        "steps or signals may be lost; a retry will rerun lost steps and wait for lost signals";
    const struct job_head *head = &job->record.head;
    bool early = is_not_yet_due(r, head);
    if (!early && head->state != JOB_PARKED)
        return park_job(r, job, reason);
    report_unchanged_job(r, head, early ? "signals may be lost; send them again" : reason);
    return 0;
}

/* Parks a job that waits for a spoiled job batch, because the broker would cancel it for good. A
 * parked job can be retried, and then runs without waiting. */
static int park_waiter(struct rebuild *r, struct found_job *job, struct slice batch)
{
    char reason[REASON_BYTES];
    snprintf(reason, sizeof reason,
             "the job was waiting for batch %.*s; a retry will run it without waiting",
             SLICE_FMT(batch));
    job->record.head.flags &= ~(uint32_t)JOB_AWAITS;
    return park_job(r, job, reason);
}

static int hold_back_if_unsafe(struct rebuild *r, const struct lane *lane, struct found_job *job)
{
    const struct record *record = &job->record;
    bool needs_all = (record->head.flags & (JOB_AWAITS | JOB_UNWANTED)) == JOB_AWAITS &&
                     record->head.state != JOB_PARKED && record->spec.run_if == RUN_IF_COMPLETED;
    struct slice batch =
        needs_all ? rebuild_find_spoiled_job_batch(r, record->spec.after) : SLICE_EMPTY;
    if (batch.len)
        return park_waiter(r, job, batch);
    return job->origin == ORIGIN_UNSURE ? hold_back_stale_job(r, lane, job) : 0;
}

/* ---- jobs ---- */

/* A parked job keeps the time at which it was parked, because alerts and age limits depend on
 * it. */
static int add_to_state_index(struct rebuild *r, struct lane *lane, const struct job_head *head,
                              bool was_parked, uint64_t step_bytes)
{
    struct key k;
    struct dec d;
    struct store *s = r->to;
    struct parked_record now = {.at_ms = s->now_ms, .bytes = s->scratch.len + step_bytes};
    struct parked_record then;
    bool known = was_parked &&
                 rebuild_row_found(r, row_get(r->from, TABLE_PARKED, key_u64(&k, head->id), &d)) &&
                 parked_decode(&d, &then);
    s->now_ms = known ? then.at_ms : now.at_ms;
    int error =
        place_enter(s, lane, head, known && then.bytes > now.bytes ? then.bytes : now.bytes);
    s->now_ms = now.at_ms;
    return error;
}

static int write_job_and_index_rows(struct rebuild *r, struct lane *lane, struct found_job *found,
                                    bool was_parked)
{
    struct record *job = &found->record;
    struct job_head *head = &job->head;
    head->flags |= JOB_HAS_ROW;
    lane->rows++;
    int error = lane_touch(r->to, lane);
    if (!error && job->spec.unique_key.len && head->state != JOB_PARKED)
        error = unique_claim(r->to, head->lane, job->spec.unique_key, head->id);
    if (!error)
        error = job_put(r->to, head, &job->spec, job->args);
    return error ? error : add_to_state_index(r, lane, head, was_parked, found->step_bytes);
}

static int write_inline_ready_job(struct store *s, struct lane *lane, const struct record *job)
{
    lane->queue->record.counters.ready++;
    int error = queue_touch(s, lane->queue);
    if (!error)
        error = lane_use_priority(s, lane, job->head.priority);
    return error ? error : ready_put_inline(s, &job->head, &job->spec, job->args);
}

/* Makes up the last attempt of a failing job if its record is lost, because lists find failing jobs
 * by their attempts. */
static int recreate_lost_attempt(struct rebuild *r, const struct job_head *head)
{
    struct key k;
    struct dec d;
    if (!job_is_failing(head) || head->attempts == 0 ||
        rebuild_row_found(
            r, row_get(r->from, TABLE_ATTEMPT, key_pair(&k, head->id, head->attempts), &d)))
        return 0;
    return write_failed_attempt(r, head, "the record of this attempt was lost");
}

static int copy_job(struct rebuild *r, enum table table, struct slice key, struct slice value)
{
    struct found_job job = {0};
    struct job_head *head = &job.record.head;
    struct lane *lane;
    int error = rebuild_decode_live_job(r, table, key, value, &job);
    if (!error)
        error = rebuild_find_or_add_lane(r, head->lane, &lane);
    if (error)
        return error == MUSTER_ENOTFOUND ? 0 : error;
    struct queue_balance *balance = rebuild_find_queue_job_counts(r, lane);
    if (job.origin == ORIGIN_CURRENT)
        balance->current++;
    else
        balance->strays++;
    idmap_remove(&r->remains->unreadable, head->id);
    head->lane = lane->number;
    bool was_parked = head->state == JOB_PARKED;
    error = rebuild_steps(r, &job);
    if (!error)
        error = hold_back_if_unsafe(r, lane, &job);
    if (!error && job.lacks_steps)
        error = park_or_report_lost_steps(r, &job);
    if (!error)
        error = recreate_lost_attempt(r, head);
    if (!error)
        error = gate_on_salvaged_job(r->to, lane, head, &job.record.spec);
    if (error)
        return error;
    return job.has_row ? write_job_and_index_rows(r, lane, &job, was_parked)
                       : write_inline_ready_job(r->to, lane, &job.record);
}

/* Copies only the attempts that the job's old row counts. That row may be older than its attempts,
 * and park_job() may have used the next number. */
static int copy_attempt(struct rebuild *r, enum table table, struct slice key, struct slice value)
{
    struct record job;
    bool wanted = key.len == 16 && rebuild_row_found(r, job_get(r->to, key_u64_at(key, 0), &job)) &&
                  rebuild_row_found(r, job_get(r->from, job.head.id, &job)) &&
                  key_u64_at(key, 8) <= job.head.attempts;
    return wanted ? rebuild_copy_row_if_valid(r, table, key, value) : 0;
}

int rebuild_jobs(struct rebuild *r)
{
    int error = rebuild_for_each_row(r, TABLE_GROUP, copy_group);
    if (!error)
        error = rebuild_for_each_row(r, TABLE_JOB, copy_job);
    if (!error)
        error = rebuild_for_each_row(r, TABLE_READY, copy_job);
    if (!error)
        error = rebuild_for_each_row(r, TABLE_ATTEMPT, copy_attempt);
    return error ? error : rebuild_for_each_row(r, TABLE_CHECKPOINT, rebuild_copy_row_if_valid);
}
