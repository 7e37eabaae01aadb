/* ops_overdue.c: finds the jobs whose expiry or total_timeout has come, or that are superseded.
 *
 * No table sorts these jobs by time, so that they cost no extra row. Instead, memory holds *spans*:
 * ranges of rows, each with the time at which to read it again. A new job usually just lengthens
 * the last span of its band. Reading cuts a span into pieces, and drops the pieces without a
 * deadline. After a start, the spans cover all rows. */
#include <stdlib.h>

#include "broker/store/inner.h"
#include "proto/base/compare.h"
#include "proto/base/text/text.h"

#define PIECE_ROWS    1024    /* this many rows are read again when one of them is overdue */
#define ROW_BYTES     512     /* a larger row counts as several */
#define GRAIN_MS      1000    /* times are rounded up to this, so that jobs expire together */
#define GAP_MS        60000   /* a span grows only to IDs that are at most this much younger */
#define READ_AGAIN_MS 3600000 /* spans are read this often, so that those of ended jobs go */
#define BY_ID         0       /* the band number that stands for table JOB */

struct position {
    uint64_t band; /* lane << 8 | priority */
    uint64_t id;
};

struct span {
    struct position first, last;
    uint64_t due_ms; /* Unix ms */
    bool grows;      /* the span has not been read yet, and may be lengthened */
};

static bool position_is_before(struct position a, struct position b)
{
    return a.band != b.band ? a.band < b.band : a.id < b.id;
}

/* Returns the job's deadline in Unix ms, or UINT64_MAX if it has none. */
static uint64_t deadline_of(const struct store *s, const struct job_head *head,
                            const struct job_spec *spec)
{
    if (head->state != JOB_READY && head->state != JOB_SCHEDULED)
        return UINT64_MAX;
    if (head->flags & JOB_SUPERSEDED)
        return s->now_ms;
    uint64_t ms = total_ends_ms(head, spec); /* by the clock for delays */
    if (ms != UINT64_MAX)
        ms = s->now_ms + (ms > s->smooth_ms ? ms - s->smooth_ms : 0);
    return spec->expires_ms ? min_u64(ms, spec->expires_ms) : ms;
}

static uint64_t next_scan_time(const struct store *s, uint64_t deadline_ms)
{
    uint64_t ms = min_u64(deadline_ms, s->now_ms + READ_AGAIN_MS);
    return (ms + GRAIN_MS - 1) / GRAIN_MS * GRAIN_MS;
}

/* ---- spans, sorted by position ---- */

static int span_insert(struct store *s, size_t at, struct span span)
{
    struct deadlines *d = &s->deadlines;
    if (d->count == d->cap) {
        struct span *bigger = realloc(d->spans, (2 * d->cap + 16) * sizeof span);
        if (!bigger)
            return store_nomem(s);
        d->spans = bigger;
        d->cap = 2 * d->cap + 16;
    }
    memmove(&d->spans[at + 1], &d->spans[at], (d->count++ - at) * sizeof span);
    d->spans[at] = span;
    return 0;
}

static void span_remove(struct deadlines *d, size_t at)
{
    memmove(&d->spans[at], &d->spans[at + 1], (--d->count - at) * sizeof *d->spans);
}

/* The number of spans that begin at or before this position. */
static size_t count_spans_up_to(const struct deadlines *d, struct position p)
{
    size_t low = 0, high = d->count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (position_is_before(p, d->spans[middle].first))
            high = middle;
        else
            low = middle + 1;
    }
    return low;
}

/* Whether `old` can include the rows of `added`. An earlier deadline gets a span of its own, so
 * that it does not have to wait until many rows are read. */
static bool can_merge_spans(const struct span *old, const struct span *added)
{
    if (!position_is_before(old->last, added->first))
        return true;
    bool is_near = old->last.band == added->first.band &&
                   job_id_time(added->first.id - old->last.id) <= GAP_MS;
    return old->grows && is_near && added->due_ms >= old->due_ms;
}

/* Makes sure that these rows are read by the time `ms`. If there are several, they must be new, so
 * that no span begins among them. */
static int add_to_spans(struct store *s, uint64_t band, uint64_t first_id, uint64_t last_id,
                        uint64_t ms)
{
    struct deadlines *d = &s->deadlines;
    struct span added = {{band, first_id}, {band, last_id}, next_scan_time(s, ms), true};
    size_t at = count_spans_up_to(d, added.first);
    d->due_ms = min_u64(d->due_ms, added.due_ms);
    if (at == 0 || !can_merge_spans(&d->spans[at - 1], &added))
        return span_insert(s, at, added);
    struct span *old = &d->spans[at - 1];
    old->due_ms = min_u64(old->due_ms, added.due_ms);
    if (position_is_before(old->last, added.last))
        old->last = added.last;
    return 0;
}

int deadlines_add_submit(struct store *s, const struct op *op)
{
    uint64_t first = op->submit.first_id, last = first + (op->submit.count - 1ull) * ID_STEP;
    uint64_t band = (uint64_t)op->submit.lane << 8 | op->submit.priority;
    int error = add_to_spans(s, BY_ID, first, last, op->submit.spec->expires_ms);
    return error ? error : add_to_spans(s, band, first, last, op->submit.spec->expires_ms);
}

int deadlines_add(struct store *s, const struct job_head *head, const struct job_spec *spec)
{
    uint64_t ms = deadline_of(s, head, spec);
    return ms == UINT64_MAX ? 0 : add_to_spans(s, BY_ID, head->id, head->id, ms);
}

void deadlines_reset(struct store *s)
{
    bool any = s->lanes.count > 0;
    free(s->deadlines.spans);
    s->deadlines = (struct deadlines){.unknown = any, .due_ms = any ? 0 : UINT64_MAX};
}

static int reset_spans_to_all_rows(struct store *s)
{
    const struct span by_id = {.last = {BY_ID, UINT64_MAX}};
    const struct span lanes = {.first = {BY_ID + 1, 0}, .last = {UINT64_MAX, UINT64_MAX}};
    s->deadlines.count = 0;
    s->deadlines.unknown = false;
    int error = span_insert(s, 0, by_id);
    return error ? error : span_insert(s, 1, lanes);
}

/* ---- reading ---- */

struct search {
    struct store *s;
    struct op *op;
    struct page *page;
    uint64_t rows; /* how many rows have been read so far */
};

/* Decodes a row that may have a deadline. A plain row without options has none, and a reference's
 * job is found in table JOB. A damaged row is skipped, so that it does not stop the others; whoever
 * needs that job reports it. */
static bool try_decode_job_with_options(const struct cursor *c, struct record *ret)
{
    struct dec d;
    return row_kind(c->value) == ROW_JOB_SPEC && frame_open(c->table, c->key, c->value, &d) &&
           job_decode(&d, ret);
}

/* An overdue job stays in its span, because it may be running. The span is then read less and less
 * often, which is safe because deadlines_add() is called if the job comes back from its worker. */
static void collect_row_if_overdue(struct search *x, const struct cursor *c, struct position at,
                                   struct span *piece)
{
    struct record r;
    uint64_t now_ms = x->s->now_ms;
    uint64_t ms =
        try_decode_job_with_options(c, &r) ? deadline_of(x->s, &r.head, &r.spec) : UINT64_MAX;
    if (ms == UINT64_MAX || !lane_row_find(x->s, r.head.lane))
        return;
    if (ms <= now_ms) {
        x->op->overdue.records[x->op->overdue.count++] = page_record(x->page, &r);
        ms = now_ms + 1 + (now_ms - ms);
    }
    if (piece->due_ms == UINT64_MAX)
        piece->first = at;
    piece->last = at;
    piece->due_ms = min_u64(piece->due_ms, next_scan_time(x->s, ms));
}

static bool is_answer_full(const struct search *x)
{
    return x->op->overdue.count == x->op->overdue.most;
}

/* Moves the first rows of `span` to `piece`. MUSTER_ENOTFOUND: `span` has none left. */
static int scan_span_piece(struct search *x, struct cursor *c, struct span *span,
                           struct span *piece)
{
    struct key k;
    struct position at = span->first;
    bool by_id = at.band == BY_ID;
    uint64_t most_rows = x->rows + PIECE_ROWS;
    struct slice from = by_id ? key_u64(&k, at.id)
                              : key_ready(&k, (uint32_t)(at.band >> 8), (uint8_t)at.band, at.id);
    int error = cursor_seek(c, from);
    for (; !error; error = cursor_next(c)) {
        if (c->key.len != from.len)
            continue;
        at.band = by_id ? BY_ID : (uint64_t)key_u32_at(c->key, 0) << 8 | c->key.data[4];
        at.id = key_u64_at(c->key, from.len - sizeof at.id);
        if (position_is_before(span->last, at))
            return MUSTER_ENOTFOUND;
        span->first = at;
        if (x->rows >= most_rows || is_answer_full(x))
            return 0;
        x->rows += 1 + c->value.len / ROW_BYTES;
        collect_row_if_overdue(x, c, at, piece);
    }
    return error;
}

static int scan_and_split_span(struct search *x, size_t at)
{
    struct cursor c;
    struct span *span = &x->s->deadlines.spans[at], piece = {.due_ms = UINT64_MAX};
    int error = cursor_open(&c, x->s->engine, span->first.band == BY_ID ? TABLE_JOB : TABLE_READY);
    span->grows = false;
    x->rows++;
    if (!error)
        error = scan_span_piece(x, &c, span, &piece);
    cursor_close(&c);
    if (error == MUSTER_ENOTFOUND)
        span_remove(&x->s->deadlines, at);
    else if (error)
        return store_failed(x->s, error);
    return piece.due_ms == UINT64_MAX ? 0 : span_insert(x->s, at, piece);
}

static int find_overdue_jobs(struct search *x)
{
    struct deadlines *d = &x->s->deadlines;
    int error = d->unknown ? reset_spans_to_all_rows(x->s) : 0;
    d->due_ms = UINT64_MAX;
    for (size_t at = 0; at < d->count && !error;) {
        if (d->spans[at].due_ms <= x->s->now_ms && x->rows < LOOK_MAX && !is_answer_full(x))
            error = scan_and_split_span(x, at);
        else
            d->due_ms = min_u64(d->due_ms, d->spans[at++].due_ms);
    }
    return error;
}

int op_overdue(struct store *s, struct batch *b, struct op *op)
{
    (void)b;
    struct search x = {.s = s, .op = op, .page = page_new()};
    op->overdue.count = 0;
    op->overdue.records =
        x.page ? page_alloc(x.page, op->overdue.most * sizeof(struct record)) : NULL;
    return page_answer(x.page, op, op->overdue.records ? find_overdue_jobs(&x) : store_nomem(s));
}
