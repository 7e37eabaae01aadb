/* rebuild_lanes.c: rebuilds queues and lanes. A job stores only the number of its lane. So if the
 * lane's row is lost, the job's queue and kind are lost too, unless an older copy of that row is
 * left. */
#include <stdio.h>
#include <stdlib.h>

#include "broker/store/salvage/rebuild.h"

#define UNKNOWN_QUEUE "salvaged"

struct named_lane {
    struct lane *lane;
    struct key name;
};

struct queue_balance *rebuild_find_queue_job_counts(struct rebuild *r, const struct lane *lane)
{
    return strmap_get(&r->balances, lane->queue_name);
}

/* ---- queues ---- */

/* `stored` is NULL if the queue's row is lost; the queue is then paused. */
static int add_queue(struct rebuild *r, struct slice name, const struct queue_record *stored)
{
    struct queue *queue;
    int error = queue_need(r->to, name, &queue);
    if (error)
        return error;
    struct queue_balance *balance = calloc(1, sizeof *balance);
    if (!balance || strmap_put(&r->balances, queue->name, balance) != 0) {
        free(balance);
        return MUSTER_ENOMEM;
    }
    struct queue_counters *c = &queue->record.counters;
    if (stored)
        *c = stored->counters;
    balance->known = stored != NULL;
    balance->stored = c->ready + c->scheduled + c->blocked + c->parked;
    c->ready = c->scheduled = c->blocked = c->parked = c->failing = 0;
    queue->record.paused = !stored || stored->paused;
    return queue_touch(r->to, queue);
}

static int copy_queue(struct rebuild *r, enum table table, struct slice key, struct slice value)
{
    struct dec d;
    struct queue_record stored = {0};
    bool good =
        key.len <= NAME_MAX_BYTES && frame_open(table, key, value, &d) && queue_decode(&d, &stored);
    r->dropped[table] |= !good;
    return good ? add_queue(r, key, &stored) : 0;
}

static int ensure_queue(struct rebuild *r, struct slice name)
{
    if (strmap_get(&r->balances, name))
        return 0;
    if (!slice_is(name, UNKNOWN_QUEUE))
        rebuild_report_note(r, NOTE_PAUSED,
                            "paused: queue %.*s, because it may have been paused before",
                            SLICE_FMT(name));
    return add_queue(r, name, NULL);
}

int rebuild_pause_queue(struct rebuild *r, const struct lane *lane)
{
    lane->queue->record.paused = true;
    return queue_touch(r->to, lane->queue);
}

/* ---- lanes ---- */

/* Rows from different commits may give two numbers to one queue and kind. */
static int add_lane(struct rebuild *r, uint32_t number, const struct lane_record *record)
{
    struct key k;
    struct slice name = key_group(&k, record->queue, record->kind);
    struct named_lane *named = strmap_get(&r->lane_names, name);
    if (named)
        return idmap_put(&r->lanes, number, named->lane);
    struct lane_record empty = *record;
    empty.rows = 0;
    int error = ensure_queue(r, record->queue);
    if (!error)
        error = lane_create(r->to, number, &empty);
    if (error)
        return error;
    named = malloc(sizeof *named);
    if (named)
        *named = (struct named_lane){.lane = lane_row_find(r->to, number), .name = k};
    if (!named || strmap_put(&r->lane_names, key_slice(&named->name), named) != 0) {
        free(named);
        return MUSTER_ENOMEM;
    }
    error = idmap_put(&r->lanes, number, named->lane);
    return error ? error : lane_touch(r->to, named->lane);
}

static int add_lane_and_pause_queue(struct rebuild *r, uint32_t number,
                                    const struct lane_record *record)
{
    int error = add_lane(r, number, record);
    return error ? error : rebuild_pause_queue(r, idmap_get(&r->lanes, number));
}

static int add_guessed_lane(struct rebuild *r, uint32_t number, const struct lane_record *record)
{
    rebuild_report_note(
        r, NOTE_PAUSED,
        "paused: queue %.*s; some jobs listed as %.*s may be of another kind, so check their args",
        SLICE_FMT(record->queue), SLICE_FMT(record->kind));
    return add_lane_and_pause_queue(r, number, record);
}

static int add_unknown_lane(struct rebuild *r, uint32_t number)
{
    char kind[32];
    snprintf(kind, sizeof kind, "unknown-%u", (unsigned)number);
    const struct lane_record record = {.queue = slice_str(UNKNOWN_QUEUE), .kind = slice_str(kind)};
    rebuild_report_note(r, NOTE_PAUSED,
                        "paused: queue " UNKNOWN_QUEUE
                        "; its jobs of kind %s have lost their original queue and kind, so check "
                        "their args and submit them again",
                        kind);
    return add_lane_and_pause_queue(r, number, &record);
}

/* Lane numbers are reused. If commits are lost and this number once meant another lane, jobs of
 * that earlier lane may have come back, so the lane is only a guess. */
static int copy_lane(struct rebuild *r, enum table table, struct slice key, struct slice value)
{
    struct dec d;
    struct lane_record lane;
    uint32_t number = key.len == 4 ? key_u32_at(key, 0) : 0;
    if (!number || number > LANE_NUMBER_MAX || !frame_open(table, key, value, &d) ||
        !lane_decode(&d, &lane))
        return 0;
    const struct lane_copy *copy = idmap_get(&r->remains->lanes, number);
    bool renamed = copy && (copy->disputed || !slice_eq(copy->record.queue, lane.queue) ||
                            !slice_eq(copy->record.kind, lane.kind));
    return renamed && r->remains->commits_lost ? add_guessed_lane(r, number, &lane)
                                               : add_lane(r, number, &lane);
}

int rebuild_lanes(struct rebuild *r)
{
    int error = rebuild_for_each_row(r, TABLE_QUEUE, copy_queue);
    return error ? error : rebuild_for_each_row(r, TABLE_LANE, copy_lane);
}

int rebuild_find_or_add_lane(struct rebuild *r, uint32_t number, struct lane **ret)
{
    const struct lane_copy *copy = idmap_get(&r->remains->lanes, number);
    int error = 0;
    if (!idmap_get(&r->lanes, number))
        error = copy && !copy->disputed ? add_guessed_lane(r, number, &copy->record)
                                        : add_unknown_lane(r, number);
    *ret = idmap_get(&r->lanes, number);
    return error;
}
