/* ops_page.c: reads data that the core caches: the next rows of a lane, and what is due next. */
#include "broker/store/flow/flow.h"
#include "proto/base/compare.h"

/* Args that are left out still have to be read, for their checksum. */
#define PAGE_SKIPPED_MAX (1u << 20)
#define DUE_SKIPPED_MAX  (32u << 20)
#define ROWS_GROWTH      8ull /* records are large, so they should be copied rarely */

/* A growing array of records. It lies in the batch, because the core keeps the page. */
struct rows {
    struct batch *batch;
    struct record *items;
    uint32_t count, cap;
    uint32_t max;         /* no row is added beyond this count, except a first one */
    size_t bytes;         /* that were copied to the page */
    size_t skipped_bytes; /* of the args that were left out */
};

static int rows_add(struct store *s, struct rows *rows, const struct record *copy)
{
    if (rows->count == rows->cap) {
        uint32_t cap = rows->cap ? (uint32_t)min_u64(rows->cap * ROWS_GROWTH, rows->max) : 1;
        struct record *bigger = batch_alloc(rows->batch, cap * sizeof(*bigger));
        if (!bigger)
            return store_nomem(s);
        if (rows->count)
            memcpy(bigger, rows->items, rows->count * sizeof(*bigger));
        rows->items = bigger;
        rows->cap = cap;
    }
    rows->items[rows->count++] = *copy;
    rows->bytes += copy->args.len + copy->checkpoint.len + job_spec_slices_length(&copy->spec);
    rows->skipped_bytes += copy->head.args_bytes - copy->args.len;
    return 0;
}

static bool in_lane(const struct cursor *c, const struct key *prefix)
{
    return c->key.len == KEY_READY_BYTES && memcmp(c->key.data, prefix->bytes, 5) == 0;
}

static int read_lane(struct store *s, struct op *op, struct cursor *c, struct page *page,
                     struct rows *rows)
{
    struct key k;
    struct record r, copy;
    op->page.last = op->page.after;
    op->page.end = true;
    if (op->page.after == UINT64_MAX)
        return 0;
    int error = cursor_seek(c, key_ready(&k, op->page.lane, op->page.priority, op->page.after + 1));
    while (!error && in_lane(c, &k)) {
        uint64_t seq = key_u64_at(c->key, 5);
        bool full = rows->count >= rows->max || rows->bytes >= op->page.max_bytes ||
                    rows->skipped_bytes >= PAGE_SKIPPED_MAX;
        if (rows->count && full) {
            op->page.end = false;
            return 0;
        }
        error = ready_job(s, c->key, c->value, &r);
        if (!error)
            error = job_copy_with_args(s, &r, op->page.max_bytes, page, &copy);
        if (!error)
            error = rows_add(s, rows, &copy);
        if (error)
            return error;
        op->page.last = seq;
        error = cursor_next(c);
    }
    return error == MUSTER_ENOTFOUND || !error ? 0 : store_failed(s, error);
}

static int read_due(struct store *s, struct op *op, struct cursor *c, struct page *page,
                    struct rows *rows)
{
    struct key k;
    struct record r;
    uint64_t after = op->due.after_id;
    op->due.end = true;
    int error = cursor_seek(c, key_pair(&k, op->due.after_ms, after));
    if (!error && slice_eq(c->key, key_slice(&k)))
        error = cursor_next(c);
    while (!error) {
        if (rows->count >= rows->max || rows->skipped_bytes >= DUE_SKIPPED_MAX) {
            op->due.end = false;
            return 0;
        }
        error = due_job(s, c->key, &r);
        if (error)
            return error;
        struct record copy = page_record(page, &r);
        error = rows_add(s, rows, &copy);
        if (!error)
            error = cursor_next(c);
    }
    return error == MUSTER_ENOTFOUND ? 0 : store_failed(s, error);
}

typedef int read_rows(struct store *s, struct op *op, struct cursor *c, struct page *page,
                      struct rows *rows);

/* Calls `read` to collect rows with a cursor for the table. */
static int read_table(struct store *s, struct op *op, enum table table, read_rows *read,
                      struct rows *rows)
{
    struct cursor c;
    struct page *page = page_new();
    if (!page)
        return store_nomem(s);
    int error = cursor_open(&c, s->engine, table);
    if (!error)
        error = read(s, op, &c, page, rows);
    cursor_close(&c);
    return page_answer(page, op, error ? store_failed(s, error) : 0);
}

int op_page(struct store *s, struct batch *b, struct op *op)
{
    struct rows rows = {.batch = b, .max = op->page.max_rows};
    int error = read_table(s, op, TABLE_READY, read_lane, &rows);
    if (error)
        return error;
    op->page.records = rows.items;
    op->page.count = rows.count;
    return 0;
}

int op_due(struct store *s, struct batch *b, struct op *op)
{
    struct rows rows = {.batch = b, .max = op->due.max_rows};
    int error = read_table(s, op, TABLE_DUE, read_due, &rows);
    if (error)
        return error;
    op->due.records = rows.items;
    op->due.count = rows.count;
    return 0;
}

/* Appends the first rows of one lane and priority. */
static int read_oldest(struct store *s, struct cursor *c, struct oldest_lane *lane,
                       uint8_t priority)
{
    struct key k;
    struct record r;
    if (lane->after[priority] == UINT64_MAX)
        return 0;
    int error = cursor_seek(c, key_ready(&k, lane->lane, priority, lane->after[priority] + 1));
    for (uint32_t i = 0; !error && in_lane(c, &k) && i < lane->max_rows; i++) {
        error = job_skim(s, TABLE_READY, c->key, c->value, &r);
        if (error)
            return error;
        lane->rows[lane->row_count++] =
            (struct oldest_row){.id = r.head.id, .due_ms = r.head.due_ms};
        error = cursor_next(c);
    }
    return error == MUSTER_ENOTFOUND || !error ? 0 : store_failed(s, error);
}

static int read_turns(struct store *s, struct oldest_lane *lane)
{
    int error = 0;
    lane->turn_ms = 0;
    for (uint8_t p = 0; p < PRIORITY_COUNT && !error; p++) {
        uint64_t since_ms = 0;
        if (lane->turns & 1u << p)
            error = flow_index_waiting_since(s, lane->lane, p, &since_ms);
        if (since_ms && (!lane->turn_ms || since_ms < lane->turn_ms))
            lane->turn_ms = since_ms;
    }
    return error;
}

int op_oldest(struct store *s, struct batch *b, struct op *op)
{
    struct cursor c;
    int error = 0;
    for (uint32_t i = 0; i < op->oldest.count && !error; i++)
        error = read_turns(s, &op->oldest.lanes[i]);
    if (error)
        return error;
    error = cursor_open(&c, s->engine, TABLE_READY);
    for (uint32_t i = 0; i < op->oldest.count && !error; i++) {
        struct oldest_lane *to = &op->oldest.lanes[i];
        const struct lane *lane = lane_row_find(s, to->lane);
        unsigned used = lane ? lane->priorities : 0;
        size_t most = (size_t)__builtin_popcount(used) * to->max_rows;
        to->row_count = 0;
        if (most == 0)
            continue;
        to->rows = batch_alloc(b, most * sizeof *to->rows);
        error = to->rows ? 0 : store_nomem(s);
        for (uint8_t p = 0; p < PRIORITY_COUNT && !error; p++)
            if (used & 1u << p)
                error = read_oldest(s, &c, to, p);
    }
    cursor_close(&c);
    return error ? store_failed(s, error) : 0;
}
