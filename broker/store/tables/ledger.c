/* ledger.c: what happened to the nominal times of schedules: (schedule, nominal time) -> a row.
 *
 * A ledger can have hundreds of thousands of rows. When its schedule is dropped, each transaction
 * deletes a part of them. SCHEDULE_GONE lists the schedules with remaining rows, also across
 * restarts. */
#include "broker/store/inner.h"

#define TRIM_ROWS   4     /* per verdict, which adds one */
#define SWEEP_ROWS  1000  /* per transaction; takes a millisecond or two */
#define SEARCH_ROWS 10000 /* to find the previous miss, once the latest has been backfilled */

static bool of_schedule(const struct cursor *c, uint32_t schedule)
{
    return c->key.len == KEY_LEDGER_BYTES && key_u32_at(c->key, 0) == schedule;
}

static int decode(struct store *s, struct slice key, struct dec *d, struct ledger_row *ret)
{
    return ledger_decode(d, key_u64_at(key, 4), ret) ? 0 : store_damaged(s, TABLE_LEDGER, key);
}

static int read_at(struct store *s, const struct cursor *c, struct ledger_row *ret)
{
    struct dec d;
    if (!frame_open(TABLE_LEDGER, c->key, c->value, &d))
        return store_damaged(s, TABLE_LEDGER, c->key);
    return decode(s, c->key, &d, ret);
}

int ledger_get(struct store *s, uint32_t schedule, uint64_t nominal_ms, struct ledger_row *ret)
{
    struct key k;
    struct dec d;
    struct slice key = key_ledger(&k, schedule, nominal_ms);
    int error = row_get(s, TABLE_LEDGER, key, &d);
    return error ? error : decode(s, key, &d, ret);
}

int ledger_put(struct store *s, uint32_t schedule, const struct ledger_row *row)
{
    struct key k;
    struct enc e;
    int error = row_begin(s, LEDGER_BOUND, &e);
    if (error)
        return error;
    ledger_encode(&e, row);
    return row_put(s, &e, TABLE_LEDGER, key_ledger(&k, schedule, row->nominal_ms), PUT_SET);
}

/* Whether a backfill leaves this row's time alone. Other rows can go without being missed. */
static bool stops_backfill(const struct ledger_row *row)
{
    return row->verdict != VERDICT_MISSED && row->nominal_ms % 1000 == 0;
}

/* Deletes the oldest rows since the schedule's creation that were judged before `keep_ms`, at most
 * *left of them, and stops at the one that is waiting. MUSTER_ENOTFOUND: there are no more rows. */
static int drop_front(struct store *s, struct cursor *c, uint32_t schedule, uint64_t keep_ms,
                      struct schedule_state *state, uint32_t *left)
{
    for (; *left > 0; --*left) {
        struct key from, at = {0};
        struct ledger_row row;
        int error = cursor_seek(c, key_ledger(&from, schedule, state->forgotten.from_ms));
        if (!error && !of_schedule(c, schedule))
            error = MUSTER_ENOTFOUND;
        if (!error && keep_ms != UINT64_MAX) {
            error = read_at(s, c, &row);
            if (!error && (row.judged_ms >= keep_ms || row.nominal_ms == state->waiting_ms))
                return 0;
            if (!error && stops_backfill(&row) && row.nominal_ms > state->forgotten.through_ms)
                state->forgotten.through_ms = row.nominal_ms;
        }
        if (error)
            return error;
        key_add_bytes(&at, c->key);
        error = row_del(s, TABLE_LEDGER, key_slice(&at));
        if (error)
            return error;
    }
    return 0;
}

int ledger_trim(struct store *s, uint32_t schedule, uint64_t keep_ms, struct schedule_state *state)
{
    struct cursor c;
    uint32_t left = TRIM_ROWS;
    if (keep_ms == 0)
        return 0;
    int error = cursor_open(&c, s->engine, TABLE_LEDGER);
    if (!error)
        error = drop_front(s, &c, schedule, keep_ms, state, &left);
    cursor_close(&c);
    return !error || error == MUSTER_ENOTFOUND ? 0 : store_failed(s, error);
}

/* Rows are trimmed from the front, so the ledger is complete from its first row on, unless a
 * backfill has put that row there. Without any other row, *ret becomes the time of the last
 * backfill, if that is later. */
static int estimate_forgotten(struct store *s, struct cursor *c, uint32_t schedule, uint64_t *ret)
{
    struct key k;
    int error = cursor_seek(c, key_ledger(&k, schedule, 0));
    for (; !error && of_schedule(c, schedule); error = cursor_next(c)) {
        struct ledger_row row = {0};
        error = read_at(s, c, &row);
        if (error)
            return error;
        if (row.reason != REASON_BACKFILL) {
            *ret = row.nominal_ms - 1;
            return 0;
        }
        if (row.judged_ms > *ret)
            *ret = row.judged_ms;
    }
    return error;
}

int ledger_complete_state(struct store *s, uint32_t schedule, struct schedule_state *state)
{
    struct cursor c;
    uint64_t through_ms = state->through_ms, kept_ms = s->now_ms - LEDGER_BEYOND_WINDOW_MS;
    if (state->forgotten.from_ms || state->forgotten.through_ms)
        return 0;
    int error = cursor_open(&c, s->engine, TABLE_LEDGER);
    error = error ? error : estimate_forgotten(s, &c, schedule, &through_ms);
    cursor_close(&c);
    state->forgotten.through_ms = through_ms < kept_ms ? through_ms : kept_ms;
    return !error || error == MUSTER_ENOTFOUND ? 0 : store_failed(s, error);
}

int ledger_find_miss(struct store *s, uint32_t schedule, uint64_t before_ms, struct ledger_row *ret)
{
    struct cursor c;
    struct ledger_row row = {.nominal_ms = before_ms};
    int error = cursor_open(&c, s->engine, TABLE_LEDGER);
    for (uint32_t i = 0; !error && i < SEARCH_ROWS && !ledger_row_is_unwanted_miss(&row); i++) {
        struct key k;
        error = cursor_before(&c, key_ledger(&k, schedule, row.nominal_ms));
        if (!error)
            error = of_schedule(&c, schedule) ? read_at(s, &c, &row) : MUSTER_ENOTFOUND;
    }
    cursor_close(&c);
    *ret = ledger_row_is_unwanted_miss(&row) ? row : (struct ledger_row){0};
    return !error || error == MUSTER_ENOTFOUND ? 0 : store_failed(s, error);
}

/* Finds a dropped schedule that still has ledger rows. MUSTER_ENOTFOUND: none. */
static int first_gone(struct store *s, uint32_t *ret)
{
    struct cursor c;
    int error = cursor_open(&c, s->engine, TABLE_SCHEDULE_GONE);
    if (!error)
        error = cursor_seek(&c, SLICE_EMPTY);
    if (!error && c.key.len != 4)
        error = store_damaged(s, TABLE_SCHEDULE_GONE, c.key);
    *ret = error ? 0 : key_u32_at(c.key, 0);
    cursor_close(&c);
    return error && error != MUSTER_ENOTFOUND ? store_failed(s, error) : error;
}

static int sweep_all(struct store *s, struct cursor *c)
{
    struct key k;
    uint32_t left = SWEEP_ROWS;
    while (left > 0) {
        uint32_t schedule;
        int error = first_gone(s, &schedule);
        if (error)
            return error;
        error = drop_front(s, c, schedule, UINT64_MAX, &(struct schedule_state){0}, &left);
        if (error == MUSTER_ENOTFOUND) { /* its ledger is empty: continue with the next one */
            error = row_drop(s, TABLE_SCHEDULE_GONE, key_u32(&k, schedule));
            left -= left > 0;
        }
        if (error)
            return error;
    }
    return 0;
}

int ledger_sweep(struct store *s)
{
    struct cursor c;
    uint32_t schedule;
    int error = first_gone(s, &schedule);
    if (error)
        return error == MUSTER_ENOTFOUND ? 0 : error;
    error = cursor_open(&c, s->engine, TABLE_LEDGER);
    if (!error)
        error = sweep_all(s, &c);
    cursor_close(&c);
    return !error || error == MUSTER_ENOTFOUND ? 0 : store_failed(s, error);
}

int ledger_read_run(struct store *s, uint64_t id, struct job_head *ret)
{
    struct record r;
    struct history_peek ended;
    *ret = (struct job_head){0};
    int error = job_get(s, id, &r);
    if (!error)
        *ret = r.head;
    if (error != MUSTER_ENOTFOUND)
        return error;
    error = history_peek_id(s, id, &ended);
    if (!error)
        *ret = (struct job_head){.id = id, .state = ended.state};
    return error == MUSTER_ENOTFOUND ? 0 : error;
}

static int read_back(struct store *s, struct op *op, struct cursor *c)
{
    struct key k;
    uint32_t limit = op->ledger.limit < LEDGER_PAGE ? op->ledger.limit : LEDGER_PAGE;
    uint64_t before_ms = op->ledger.before_ms;
    for (;;) {
        int error = cursor_before(c, key_ledger(&k, op->ledger.schedule, before_ms));
        if (error == MUSTER_ENOTFOUND || (!error && !of_schedule(c, op->ledger.schedule)))
            return 0;
        if (error)
            return store_failed(s, error);
        before_ms = key_u64_at(c->key, 4);
        if (before_ms < op->ledger.from_ms)
            return 0;
        op->ledger.more = op->ledger.count == limit;
        if (op->ledger.more)
            return 0;
        struct ledger_row *row = &op->ledger.rows[op->ledger.count];
        error = read_at(s, c, row);
        struct job_head *run = &op->ledger.jobs[op->ledger.count];
        *run = (struct job_head){0};
        if (!error && row->verdict == VERDICT_FIRED)
            error = ledger_read_run(s, row->job, run);
        if (error)
            return error;
        op->ledger.count++;
    }
}

/* Returns nothing for a dropped schedule, although some rows may still exist. */
static int read_ledger(struct store *s, struct op *op, struct page *page)
{
    struct cursor c;
    struct schedule_state state;
    uint32_t limit = op->ledger.limit < LEDGER_PAGE ? op->ledger.limit : LEDGER_PAGE;
    op->ledger.count = 0;
    op->ledger.more = false;
    op->ledger.forgotten = (struct forgotten_times){.through_ms = UINT64_MAX};
    op->ledger.rows = page_alloc(page, (limit + 1) * sizeof(*op->ledger.rows));
    op->ledger.jobs = page_alloc(page, (limit + 1) * sizeof(*op->ledger.jobs));
    if (!op->ledger.rows || !op->ledger.jobs)
        return store_nomem(s);
    int error = schedule_state_get(s, op->ledger.schedule, &state);
    error = error ? error : ledger_complete_state(s, op->ledger.schedule, &state);
    if (error)
        return error == MUSTER_ENOTFOUND ? 0 : error;
    op->ledger.forgotten = state.forgotten;
    error = cursor_open(&c, s->engine, TABLE_LEDGER);
    error = error ? store_failed(s, error) : read_back(s, op, &c);
    cursor_close(&c);
    return error;
}

int op_ledger(struct store *s, struct batch *b, struct op *op)
{
    (void)b;
    struct page *page = page_new();
    const struct queue *queue = strmap_get(&s->queues, op->ledger.queue);
    op->ledger.full = queue && queue_is_full(s, queue);
    int error = page ? history_flush(s) : store_nomem(s);
    error = error ? error : read_ledger(s, op, page);
    return page_answer(page, op, error);
}
