/* rebuild_batches.c: counts the live members and waiters of each batch, and compares them with its
 * row. A batch that has lost a member, or may have, is *spoiled*: it gets a lost member, and so
 * fails instead of completing. */
#include <inttypes.h>
#include <stdlib.h>

#include "broker/store/salvage/rebuild.h"

struct job_batch_census {
    struct slice name;  /* owned */
    struct slice queue; /* of a job that names it */
    uint64_t lowest_id; /* of a member; 0: it has none */
    uint64_t pending, parked, waiters;
    uint64_t current; /* members that are not strays; a stray may have ended long ago */
    bool written, spoiled;
};

/* ---- the census ---- */

static struct job_batch_census *census_of(struct rebuild *r, struct slice name,
                                          const struct lane *lane)
{
    struct job_batch_census *c = strmap_get(&r->batches, name);
    if (c)
        return c;
    c = calloc(1, sizeof *c + name.len);
    if (!c)
        return NULL;
    c->name = slice_of(memcpy(c + 1, name.data, name.len), name.len);
    c->queue = lane->queue_name;
    if (strmap_put(&r->batches, c->name, c) == 0)
        return c;
    free(c);
    return NULL;
}

static void count_member(struct job_batch_census *c, const struct found_job *job)
{
    const struct job_head *head = &job->record.head;
    c->parked += head->state == JOB_PARKED;
    c->pending += head->state != JOB_PARKED;
    c->current += job->origin == ORIGIN_CURRENT;
    if (!c->lowest_id || head->id < c->lowest_id)
        c->lowest_id = head->id;
}

static int count_job(struct rebuild *r, enum table table, struct slice key, struct slice value)
{
    struct found_job job;
    struct lane *lane;
    const struct job_spec *spec = &job.record.spec;
    int error = rebuild_find_job(r, table, key, value, &job);
    if (!error)
        error = rebuild_lane_of(r, job.record.head.lane, &lane);
    if (error)
        return error == MUSTER_ENOTFOUND ? 0 : error;
    for (struct slice names = spec->after; names.len;) {
        struct job_batch_census *awaited = census_of(r, job_batch_names_shift(&names), lane);
        if (!awaited)
            return MUSTER_ENOMEM;
        awaited->waiters++;
    }
    struct job_batch_census *own = spec->batch.len ? census_of(r, spec->batch, lane) : NULL;
    if (own)
        count_member(own, &job);
    return spec->batch.len && !own ? MUSTER_ENOMEM : 0;
}

/* ---- the rows ---- */

static int copy_results(struct rebuild *r, uint64_t old_number, struct job_batch *b)
{
    struct key from, k;
    struct dec d;
    struct enc e;
    struct kept_result result;
    uint64_t stored = b->results;
    int error = 0;
    b->results = 0;
    key_u64(&from, old_number);
    while (stored && !error &&
           row_first(r->from, TABLE_RESULT, key_slice(&from), sizeof old_number, &k, &d) == 0) {
        struct slice content = dec_rest(&(struct dec){d.at, d.end, false});
        key_after(&from, key_slice(&k));
        if (!result_decode(&d, key_slice(&k), &result))
            continue;
        error = row_begin(r->to, content.len, &e);
        if (error)
            break;
        enc_raw(&e, content);
        error = row_put(r->to, &e, TABLE_RESULT, key_pair(&k, b->number, result.id), PUT_SET);
        b->results++;
    }
    b->results_dropped += stored > b->results ? stored - b->results : 0;
    return error;
}

/* Only empty, completed batches may share their number with another. */
static int claim_number(struct rebuild *r, struct job_batch *b)
{
    if (!b->members && !b->results && job_batch_state(b) == JOB_BATCH_COMPLETED)
        return 0;
    if (!b->number || idmap_get(&r->job_batch_numbers, b->number))
        b->number = b->low = rebuild_new_id(r);
    return idmap_put(&r->job_batch_numbers, b->number, r);
}

static int write_batch(struct rebuild *r, struct slice name, struct job_batch *b,
                       struct job_batch_census *c, uint64_t missing)
{
    uint64_t old_number = b->number;
    c->written = true;
    c->spoiled = missing && !job_batch_cannot_complete(b);
    if (missing) {
        b->lost += missing;
        b->ended_ms = 0;
        b->failed_ms = b->failed_ms ? b->failed_ms : r->to->now_ms;
    }
    b->pending = c->pending;
    b->parked = c->parked;
    b->waiters = c->waiters;
    b->members = b->pending + b->parked + b->completed + b->lost;
    int error = format_need(r->to, STORE_FORMAT_FLOW);
    if (!error)
        error = claim_number(r, b);
    if (!error)
        error = copy_results(r, old_number, b);
    return error ? error : job_batch_rebuild(r->to, name, b);
}

/* A batch that has not ended can take members, even if it is sealed. */
static int copy_batch(struct rebuild *r, enum table table, struct slice key, struct slice value)
{
    struct dec d;
    struct job_batch b;
    struct job_batch_census none = {0}, *c = strmap_get(&r->batches, key);
    if (key.len > NAME_MAX_BYTES || memchr(key.data, 0, key.len) ||
        !frame_open(table, key, value, &d) || !job_batch_decode(&d, &b)) {
        r->dropped[table] = true;
        return 0;
    }
    c = c ? c : &none;
    uint64_t known = b.completed + b.lost + c->current;
    uint64_t missing = b.members > known ? b.members - known : 0;
    bool could_grow = job_batch_state(&b) < JOB_BATCH_FAILED || c->pending || c->parked;
    if (missing) {
        rebuild_note(r, NOTE_BATCH,
                     "cannot complete: batch %.*s lacks %" PRIu64 " of its %" PRIu64 " members",
                     SLICE_FMT(key), missing, b.members);
    } else if (r->remains->commits_lost && could_grow && !job_batch_cannot_complete(&b)) {
        missing = 1;
        rebuild_note(r, NOTE_BATCH,
                     "cannot complete: batch %.*s may have got members in the lost commits",
                     SLICE_FMT(key));
    }
    return write_batch(r, key, &b, c, missing);
}

/* No member of a batch has an ID below its number. */
static int replace_lost_batch(struct rebuild *r, struct job_batch_census *c)
{
    uint64_t now_ms = r->to->now_ms;
    struct job_batch b = {.number = c->lowest_id,
                          .low = c->lowest_id,
                          .created_ms = now_ms,
                          .sealed_ms = now_ms,
                          .queue = c->queue};
    rebuild_note(r, NOTE_BATCH, "cannot complete: batch %.*s has lost the count of its members",
                 SLICE_FMT(c->name));
    return write_batch(r, c->name, &b, c, 1);
}

int rebuild_batches(struct rebuild *r)
{
    size_t at = 0;
    int error = rebuild_each(r, TABLE_JOB, count_job);
    if (!error)
        error = rebuild_each(r, TABLE_READY, count_job);
    if (!error)
        error = rebuild_each(r, TABLE_BATCH, copy_batch);
    for (struct job_batch_census *c; !error && (c = strmap_next(&r->batches, &at)) != NULL;)
        error = c->written ? 0 : replace_lost_batch(r, c);
    return error;
}

struct slice rebuild_spoiled_batch(const struct rebuild *r, struct slice names)
{
    while (names.len) {
        const struct job_batch_census *c = strmap_get(&r->batches, job_batch_names_shift(&names));
        if (c && c->spoiled)
            return c->name;
    }
    return SLICE_EMPTY;
}
