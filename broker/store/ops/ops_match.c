/* ops_match.c: finds waiting jobs by filter, in storage order: first the plain ones of each lane,
 * then those with a row by id.
 *
 * This order misses no job, however long the walk takes: a plain job that gets a row by id in the
 * meantime is found in the second half, and a row by id remains until its job ends. */
#include "broker/store/flow/flow.h"
#include "broker/store/ops/view.h"

struct matching {
    struct store *s;
    struct op *op;
    struct page *page;
    struct cursor cursor;
    uint64_t after; /* no job up to this ID can match */
    uint32_t looks;
    bool full; /* this call has done enough */
};

static bool enough(struct matching *m)
{
    m->full = m->op->match.count >= m->op->match.limit || m->looks >= LOOK_MAX;
    return m->full;
}

static bool fits(const struct matching *m, const struct lane *lane)
{
    const struct op *op = m->op;
    return access_selects(op->access, op->match.queue, op->match.kind, lane->queue_name,
                          lane->kind);
}

static int add(struct matching *m, const struct record *r)
{
    struct op *op = m->op;
    if (!job_batch_filter_matches(op->match.batch, r->spec.batch))
        return 0;
    if (!op->match.records)
        op->match.records = page_alloc(m->page, op->match.limit * sizeof(*r));
    if (!op->match.records)
        return store_nomem(m->s);
    /* A failure handler or the history may get a copy of the args, and commits must stay small. */
    m->looks += (uint32_t)(r->args.len / 1024);
    op->match.records[op->match.count++] = page_record(m->page, r);
    return 0;
}

/* Finds the plain jobs of one lane and priority. Rows are sorted by sequence number, which is the
 * id of a plain job. */
static int match_band(struct matching *m, struct match_at *at)
{
    struct key k;
    struct record r;
    bool ref;
    struct cursor *c = &m->cursor;
    at->seq = at->seq > m->after ? at->seq : m->after;
    if (at->seq >= m->op->match.upto)
        return 0;
    int error = cursor_seek(c, key_ready(&k, at->lane, at->priority, at->seq + 1));
    while (!error && c->key.len == KEY_READY_BYTES && memcmp(c->key.data, k.bytes, 5) == 0) {
        if (key_u64_at(c->key, 5) > m->op->match.upto || enough(m))
            return 0;
        m->looks++;
        at->seq = key_u64_at(c->key, 5);
        if (row_kind(c->value) != ROW_REF) {
            error = ready_decode(m->s, c->key, c->value, &r, &ref);
            if (!error)
                error = add(m, &r);
            if (error)
                return error;
        }
        error = cursor_next(c);
    }
    return !error || error == MUSTER_ENOTFOUND ? 0 : store_failed(m->s, error);
}

static uint32_t last_lane(const struct store *s)
{
    uint32_t last = 0;
    size_t at = 0;
    for (struct lane *lane; (lane = idmap_next(&s->lanes, &at, NULL)) != NULL;)
        last = lane->number > last ? lane->number : last;
    return last;
}

static int match_lanes(struct matching *m)
{
    struct match_at *at = &m->op->match.at;
    uint32_t last = last_lane(m->s);
    for (; at->lane <= last; at->lane++, at->priority = 0, at->seq = 0) {
        const struct lane *lane = lane_row_find(m->s, at->lane);
        m->looks++;
        if (enough(m))
            return 0;
        if (!lane || !fits(m, lane))
            continue;
        for (; at->priority < PRIORITY_COUNT; at->priority++, at->seq = 0) {
            int error = lane->priorities & 1u << at->priority ? match_band(m, at) : 0;
            if (error || m->full)
                return error;
        }
    }
    *at = (struct match_at){.by_id = true};
    return 0;
}

static int match_row(struct matching *m)
{
    struct dec d;
    struct record r;
    struct lane *lane;
    struct slice key = m->cursor.key;
    if (!frame_open(TABLE_JOB, key, m->cursor.value, &d) || !job_decode(&d, &r))
        return store_damaged(m->s, TABLE_JOB, key);
    int error = lane_of_record(m->s, r.head.lane, TABLE_JOB, key, &lane);
    bool wanted = (r.head.state == JOB_SCHEDULED || r.head.state == JOB_READY) &&
                  group_filter_matches(m->op->match.group, r.spec.group_key);
    return error || !wanted || !fits(m, lane) ? error : add(m, &r);
}

static int match_by_id(struct matching *m)
{
    struct key k;
    struct match_at *at = &m->op->match.at;
    struct cursor *c = &m->cursor;
    at->seq = at->seq > m->after ? at->seq : m->after;
    if (at->seq >= m->op->match.upto)
        return 0;
    int error = cursor_seek(c, key_u64(&k, at->seq + 1));
    while (!error) {
        if (c->key.len != 8)
            return store_damaged(m->s, TABLE_JOB, c->key);
        if (key_u64_at(c->key, 0) > m->op->match.upto || enough(m))
            return 0;
        m->looks++;
        at->seq = key_u64_at(c->key, 0);
        error = match_row(m);
        if (error)
            return error;
        error = cursor_next(c);
    }
    return error == MUSTER_ENOTFOUND ? 0 : store_failed(m->s, error);
}

/* Runs one of the two halves with its cursor. */
static int walk(struct matching *m, enum table table, int (*half)(struct matching *))
{
    int error = cursor_open(&m->cursor, m->s->engine, table);
    error = error ? store_failed(m->s, error) : half(m);
    cursor_close(&m->cursor);
    return error;
}

int op_match(struct store *s, struct batch *b, struct op *op)
{
    (void)b;
    struct matching m = {.s = s, .op = op, .page = page_new()};
    if (!m.page)
        return store_nomem(s);
    op->match.records = NULL;
    op->match.count = 0;
    op->match.at = op->match.from;
    int error = flow_flush(s);
    error = error ? error : job_batch_skip_earlier_ids(s, op->match.batch, &m.after);
    if (!error && !op->match.from.by_id)
        error = walk(&m, TABLE_READY, match_lanes);
    /* Never returns jobs of both halves in one call, since those with a row by id cost more to
     * end. */
    bool turned = op->match.at.by_id && !op->match.from.by_id && op->match.count > 0;
    if (!error && op->match.at.by_id && !turned)
        error = walk(&m, TABLE_JOB, match_by_id);
    op->match.more = m.full || turned;
    return page_answer(m.page, op, error);
}
