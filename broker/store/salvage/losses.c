/* losses.c: reports what is lost. Three things reveal a lost job: an index that still names it, its
 * queue's count of jobs, and a gap in the keys of its table. */
#include <inttypes.h>
#include <stdio.h>

#include "broker/store/salvage/rebuild.h"
#include "proto/base/text/text.h"
#include "proto/base/text/timestamp.h"

#define RANGE_BYTES 64

static uint64_t missing_job_count(const struct queue_balance *b)
{
    return b->stored > b->current ? b->stored - b->current : 0;
}

static bool may_have_unidentified_losses(const struct queue_balance *b)
{
    return !b->known || missing_job_count(b) > b->named;
}

/* ---- jobs whose IDs are known ---- */

static bool is_job_accounted_for(struct rebuild *r, uint64_t id)
{
    struct record job;
    return idmap_get(&r->finished, id) || idmap_get(&r->lost, id) ||
           rebuild_row_found(r, job_get(r->to, id, &job));
}

static int record_loss_and_drop_checkpoint(struct rebuild *r, uint64_t id)
{
    struct key k;
    int error = row_drop(r->to, TABLE_CHECKPOINT, key_u64(&k, id));
    return error ? error : idmap_put(&r->lost, id, r);
}

/* Reports a job as lost, unless it is saved, has finished, or was reported already. `lane_number`
 * is 0 if the lane is unknown. */
static int report_lost_job(struct rebuild *r, uint64_t id, uint32_t lane_number)
{
    char text[JOB_ID_TEXT_BYTES];
    if (is_job_accounted_for(r, id))
        return 0;
    const struct lane *lane = idmap_get(&r->lanes, lane_number);
    job_id_format(id, text);
    if (lane) {
        rebuild_find_queue_job_counts(r, lane)->named++;
        rebuild_report_note(r, NOTE_LOST_JOB, "lost: job %s of kind %.*s in queue %.*s", text,
                            SLICE_FMT(lane->kind), SLICE_FMT(lane->queue_name));
    } else {
        rebuild_report_note(r, NOTE_LOST_JOB, "lost: job %s", text);
    }
    r->named++;
    return record_loss_and_drop_checkpoint(r, id);
}

/* An idempotency key outlives its job, so a missing job may only have left the history. But if the
 * job is lost and its key stayed, a second submit would be mistaken for a duplicate. */
static int report_loss_from_idempotency_key(struct rebuild *r, enum table table, struct slice key,
                                            struct slice value)
{
    struct key k;
    struct dec d;
    struct key_record holder;
    struct slice queue, name;
    char text[JOB_ID_TEXT_BYTES];
    if (!r->remains->file || !key_group_split(key, &queue, &name) || !name_valid(queue) ||
        !frame_open(table, key, value, &d) || !key_decode(&d, &holder))
        return 0;
    const struct queue_balance *balance = strmap_get(&r->balances, queue);
    if ((balance && !may_have_unidentified_losses(balance)) || is_job_accounted_for(r, holder.id) ||
        !lmdb_salvage_is_in_gap(r->remains->file, TABLE_JOB, key_u64(&k, holder.id)))
        return 0;
    job_id_format(holder.id, text);
    rebuild_report_note(r, NOTE_LOST_JOB,
                        "may be lost: job %s in queue %.*s, unless it had finished", text,
                        SLICE_FMT(queue));
    return record_loss_and_drop_checkpoint(r, holder.id);
}

static int report_loss_from_index(struct rebuild *r, enum table table, struct slice key,
                                  struct slice value)
{
    struct dec d;
    struct record job;
    struct parked_record parked;
    struct line_record line;
    bool is_ref;
    if (!frame_open(table, key, value, &d))
        return 0;
    if (table == TABLE_READY && ready_decode(r->from, key, value, &job, &is_ref) == 0 && is_ref)
        return report_lost_job(r, job.head.id, key_u32_at(key, 0));
    if (table == TABLE_DUE && key.len == 16)
        return report_lost_job(r, key_u64_at(key, 8), 0);
    if (table == TABLE_PARKED && key.len == 8 && parked_decode(&d, &parked))
        return report_lost_job(r, key_u64_at(key, 0), parked.lane);
    if (table == TABLE_LINE && key.len >= KEY_LINE_BYTES)
        return report_lost_job(r, line_key_job_id(key),
                               line_decode(&d, key, &line) ? line.lane : 0);
    return 0;
}

int losses_report_identified_jobs(struct rebuild *r)
{
    static const enum table indexes[] = {TABLE_READY, TABLE_DUE, TABLE_PARKED, TABLE_LINE};
    size_t at = 0;
    uint64_t id;
    int error = 0;
    for (void *lane; !error && (lane = idmap_next(&r->remains->unreadable, &at, &id)) != NULL;)
        error = report_lost_job(r, id, pointer_to_number(lane));
    for (size_t i = 0; i < sizeof indexes / sizeof *indexes && !error; i++)
        error = rebuild_for_each_row(r, indexes[i], report_loss_from_index);
    return error ? error : rebuild_for_each_row(r, TABLE_KEY, report_loss_from_idempotency_key);
}

/* ---- other jobs ---- */

static void report_queue_losses(struct rebuild *r, const struct queue *queue)
{
    char strays[128] = "";
    const struct queue_balance *b = strmap_get(&r->balances, queue->name);
    if (b->strays)
        snprintf(strays, sizeof strays,
                 "; older or newer copies of %" PRIu64
                 " jobs were saved, but they may not be the lost jobs",
                 b->strays);
    if (missing_job_count(b))
        rebuild_report_note(r, NOTE_LOSS,
                            "lost: %" PRIu64 " of the %" PRIu64 " jobs in queue %.*s%s",
                            missing_job_count(b), b->stored, SLICE_FMT(queue->name), strays);
}

/* Describes a range of job IDs. A bound of 0 or UINT64_MAX leaves that side open. */
static void format_id_range(uint64_t above, uint64_t below, char ret[RANGE_BYTES])
{
    char low[JOB_ID_TEXT_BYTES], high[JOB_ID_TEXT_BYTES];
    job_id_format(above, low);
    job_id_format(below, high);
    if (above && below != UINT64_MAX)
        snprintf(ret, RANGE_BYTES, "with IDs between %s and %s", low, high);
    else if (above || below != UINT64_MAX)
        snprintf(ret, RANGE_BYTES, "with IDs %s %s", above ? "above" : "below", above ? low : high);
    else
        snprintf(ret, RANGE_BYTES, "with any ID");
}

/* The sequence number of a job that is only in READY is its ID. */
static void report_gap_in_lane(struct rebuild *r, const struct gap *gap, const struct lane *lane)
{
    struct key k;
    char range[RANGE_BYTES];
    struct slice low = slice_of(gap->low, GAP_KEY_BYTES), high = slice_of(gap->high, GAP_KEY_BYTES);
    for (uint8_t priority = 0; priority < PRIORITY_COUNT; priority++) {
        struct slice band = key_mark(&k, lane->number, priority);
        int from_low = memcmp(band.data, low.data, band.len);
        int from_high = memcmp(band.data, high.data, band.len);
        if (!(lane->priorities >> priority & 1) || from_low < 0 || from_high > 0)
            continue;
        format_id_range(from_low ? 0 : key_u64_at(low, band.len),
                        from_high ? UINT64_MAX : key_u64_at(high, band.len), range);
        rebuild_report_note(r, NOTE_RANGE,
                            "may be lost: ready jobs of kind %.*s and priority %u in queue %.*s %s",
                            SLICE_FMT(lane->kind), priority, SLICE_FMT(lane->queue_name), range);
    }
}

static void report_ready_gaps(struct rebuild *r)
{
    size_t count, at = 0;
    const struct gap *gaps = lmdb_salvage_gaps(r->remains->file, TABLE_READY, &count);
    for (const struct lane *lane; (lane = idmap_next(&r->to->lanes, &at, NULL)) != NULL;)
        for (size_t i = 0;
             i < count && may_have_unidentified_losses(rebuild_find_queue_job_counts(r, lane)); i++)
            report_gap_in_lane(r, &gaps[i], lane);
}

static void report_job_gaps(struct rebuild *r)
{
    size_t count;
    char range[RANGE_BYTES];
    const struct gap *gaps = lmdb_salvage_gaps(r->remains->file, TABLE_JOB, &count);
    for (size_t i = 0; i < count; i++) {
        format_id_range(key_u64_at(slice_of(gaps[i].low, 8), 0),
                        key_u64_at(slice_of(gaps[i].high, 8), 0), range);
        rebuild_report_note(r, NOTE_RANGE, "may be lost: jobs %s", range);
    }
}

static bool is_table_incomplete(const struct rebuild *r, enum table table)
{
    return r->dropped[table] || remains_table_has_gaps(r->remains, table);
}

static void report_job_losses(struct rebuild *r)
{
    size_t at = 0;
    uint64_t missing = 0;
    for (const struct queue *queue; (queue = strmap_next(&r->to->queues, &at)) != NULL;) {
        missing += missing_job_count(strmap_get(&r->balances, queue->name));
        report_queue_losses(r, queue);
    }
    bool uncounted = is_table_incomplete(r, TABLE_QUEUE) || is_table_incomplete(r, TABLE_LANE);
    if (uncounted && (is_table_incomplete(r, TABLE_READY) || is_table_incomplete(r, TABLE_JOB)))
        rebuild_report_note(r, NOTE_LOSS,
                            "may be lost: any number of jobs, because the job counts were lost");
    if (!r->remains->file || (!uncounted && missing <= r->named))
        return;
    report_ready_gaps(r);
    report_job_gaps(r);
}

/* ---- everything else ---- */

static void report_lost_commits(struct rebuild *r)
{
    char id[JOB_ID_TEXT_BYTES], time[TIME_TEXT_BYTES];
    uint64_t sure_id = r->remains->sure_id;
    job_id_format(sure_id, id);
    time_format(job_id_time(sure_id), time);
    if (sure_id >> SHARD_BITS)
        rebuild_report_note(r, NOTE_LOSS,
                            "may be lost: any change since %s, including jobs with IDs above %s",
                            time, id);
    else
        rebuild_report_note(r, NOTE_LOSS, "may be lost: the last commits, with any number of jobs");
}

void losses_report(struct rebuild *r)
{
    static const char *const contents[TABLE_COUNT] = {
        [TABLE_QUEUE] = "queue totals and pause state",
        [TABLE_MARK] = "which jobs were running, so two runs of the same job may overlap",
        [TABLE_WORKER] = "which workers were drained",
        [TABLE_CLIENT] = "client sessions, so a submit that was in progress may be stored twice",
        [TABLE_SUBMITTED] =
            "replies to submits, so a submit that was in progress may be stored twice",
        [TABLE_DONE] = "outcomes of jobs that clients were waiting for",
        [TABLE_KEY] = "idempotency keys, so a repeated submit may create a second job",
        [TABLE_ATTEMPT] = "earlier attempts of jobs",
        [TABLE_HISTORY] = "finished jobs",
        [TABLE_SCHEDULE] = "schedules; a scheduler reapplies its file when it starts",
        [TABLE_LEDGER] = "past runs in the history of schedules",
        [TABLE_DEFAULTS] = "default job options",
        [TABLE_CHECKPOINT] = "checkpoints, so their jobs start from the beginning",
        [TABLE_LIMIT] = "limits and holds on queues and kinds",
        [TABLE_GROUP] = "limits and holds on individual groups",
        [TABLE_BATCH] = "batches that have no live jobs",
        [TABLE_RESULT] = "results stored in batches",
        [TABLE_STEP] = "steps and signals of jobs",
    };
    if (r->remains->commits_lost)
        report_lost_commits(r);
    report_job_losses(r);
    for (enum table table = 0; table < TABLE_COUNT; table++)
        if (contents[table] && is_table_incomplete(r, table))
            rebuild_report_note(r, NOTE_LOSS, "may be lost: %s", contents[table]);
}
