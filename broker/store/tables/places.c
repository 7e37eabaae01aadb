/* places.c: indexes of jobs with a row by id: in the lane, by due time, or parked. Blocked
 * jobs are only counted here; their index is the line of their group. */
#include "broker/store/flow/flow.h"

static void count_parked(struct store *s, struct queue *queue, uint64_t before)
{
    uint64_t after = queue->record.counters.parked;
    if (before && !after)
        s->queues_with_parked--;
    else if (!before && after)
        s->queues_with_parked++;
}

static uint64_t *gauge_of(struct queue *queue, const struct job_head *head)
{
    return head->flags & JOB_BLOCKED ? &queue->record.counters.blocked
                                     : queue_gauge(queue, head->state);
}

static const char *gauge_name(const struct job_head *head)
{
    return head->flags & JOB_BLOCKED      ? "blocked jobs"
           : head->state == JOB_SCHEDULED ? "scheduled jobs"
           : head->state == JOB_PARKED    ? "parked jobs"
                                          : "ready jobs";
}

/* MUSTER_ENOTFOUND: the job is not in the list. */
static int parked_get(struct store *s, uint64_t id, struct parked_record *ret)
{
    struct key k;
    struct dec d;
    struct slice key = key_u64(&k, id);
    int error = row_get(s, TABLE_PARKED, key, &d);
    return error || parked_decode(&d, ret) ? error : store_damaged(s, TABLE_PARKED, key);
}

/* Stores the record, whose size has grown by `added` bytes. */
static int parked_put(struct store *s, struct queue *queue, uint64_t id,
                      const struct parked_record *r, uint64_t added)
{
    struct key k;
    struct enc e;
    int error = row_begin(s, PARKED_BOUND, &e);
    if (error)
        return error;
    parked_encode(&e, r);
    queue->record.parked_bytes += added;
    s->parked_bytes += added;
    return row_put(s, &e, TABLE_PARKED, key_u64(&k, id), PUT_SET);
}

int place_grow_parked(struct store *s, struct lane *lane, uint64_t id, uint64_t bytes)
{
    struct parked_record r;
    int error = parked_get(s, id, &r);
    if (error)
        return error == MUSTER_ENOTFOUND ? 0 : error;
    r.bytes += bytes;
    error = queue_touch(s, lane->queue);
    return error ? error : parked_put(s, lane->queue, id, &r, bytes);
}

static int leave_parked(struct store *s, struct queue *queue, uint64_t id)
{
    struct key k;
    struct parked_record r;
    int error = parked_get(s, id, &r);
    if (error)
        return error == MUSTER_ENOTFOUND ? 0 : error;
    uint64_t before = queue->record.parked_bytes;
    queue_count_down(s, queue, &queue->record.parked_bytes, r.bytes, "parked bytes");
    s->parked_bytes -= before - queue->record.parked_bytes;
    error = row_drop(s, TABLE_PARKED, key_u64(&k, id));
    return error ? error : row_drop(s, TABLE_PARKED_AT, key_pair(&k, r.at_ms, id));
}

int place_leave(struct store *s, struct lane *lane, const struct job_head *head)
{
    struct key k;
    int error = queue_touch(s, lane->queue);
    if (error)
        return error;
    job_map_forget(&s->job_map, head->id);
    census_count_row(s, lane, head, -1);
    uint64_t *gauge = gauge_of(lane->queue, head);
    uint64_t before = lane->queue->record.counters.parked;
    if (gauge)
        queue_count_down(s, lane->queue, gauge, 1, gauge_name(head));
    if (job_is_failing(head))
        queue_count_down(s, lane->queue, &lane->queue->record.counters.failing, 1, "failing jobs");
    if (head->flags & JOB_BLOCKED)
        return 0;
    switch (head->state) {
    case JOB_READY:
    case JOB_RUNNING:
        return row_drop(s, TABLE_READY, key_ready(&k, head->lane, head->priority, head->seq));
    case JOB_SCHEDULED:
        return row_drop(s, TABLE_DUE, key_pair(&k, head->due_ms, head->id));
    case JOB_PARKED:
        count_parked(s, lane->queue, before);
        return leave_parked(s, lane->queue, head->id);
    default:
        return 0;
    }
}

int place_leave_any(struct store *s, struct lane *lane, const struct job_head *head, bool has_row)
{
    struct key k;
    if (has_row)
        return place_leave(s, lane, head);
    queue_count_down(s, lane->queue, &lane->queue->record.counters.ready, 1, "ready jobs");
    census_count_inline(s, lane, head->priority, head->seq, -1);
    lane->rows++;
    int error = lane_touch(s, lane);
    return error ? error
                 : row_drop(s, TABLE_READY, key_ready(&k, head->lane, head->priority, head->seq));
}

static int enter_ready(struct store *s, struct lane *lane, const struct job_head *head)
{
    struct key k;
    struct enc e;
    int error = lane_use_priority(s, lane, head->priority);
    if (!error)
        error = row_begin(s, REF_BYTES, &e);
    if (error)
        return error;
    ref_encode(&e, head->id);
    return row_put(s, &e, TABLE_READY, key_ready(&k, head->lane, head->priority, head->seq),
                   PUT_NEW);
}

static int enter_parked(struct store *s, struct lane *lane, const struct job_head *head,
                        uint64_t bytes)
{
    struct key k;
    struct parked_record r = {.at_ms = s->now_ms, .bytes = bytes, .lane = lane->number};
    int error = parked_put(s, lane->queue, head->id, &r, bytes);
    if (error)
        return error;
    count_parked(s, lane->queue, lane->queue->record.counters.parked - 1);
    return row_put_empty(s, TABLE_PARKED_AT, key_pair(&k, r.at_ms, head->id));
}

int place_enter(struct store *s, struct lane *lane, const struct job_head *head, uint64_t bytes)
{
    struct key k;
    int error = queue_touch(s, lane->queue);
    if (error)
        return error;
    uint64_t *gauge = gauge_of(lane->queue, head);
    if (gauge)
        ++*gauge;
    census_count_row(s, lane, head, 1);
    lane->queue->record.counters.failing += job_is_failing(head);
    if (head->flags & JOB_BLOCKED)
        return 0;
    switch (head->state) {
    case JOB_READY:
        return enter_ready(s, lane, head);
    case JOB_SCHEDULED:
        return row_put_empty(s, TABLE_DUE, key_pair(&k, head->due_ms, head->id));
    case JOB_PARKED:
        return enter_parked(s, lane, head, bytes);
    default:
        return store_misuse(s, "a job cannot be stored in this state", head->state);
    }
}
