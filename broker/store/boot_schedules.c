/* boot_schedules.c: reads the schedules for the core's initial state. */
#include "broker/store/boot.h"
#include "broker/store/tables/meta.h"

/* For the overlap rules, a parked run has ended. A cancelled one may not have stopped yet. */
static int copy_runs(struct store *s, struct page *page, struct slice runs,
                     struct boot_schedule *to)
{
    to->runs = runs.len ? page_alloc(page, runs.len) : NULL;
    if (runs.len && !to->runs)
        return store_nomem(s);
    for (size_t i = 0; i < runs.len / 8; i++) {
        struct job_head run;
        int error = ledger_read_run(s, slice_u64_at(runs, i), &run);
        if (error)
            return error;
        bool is_cancelled = run.state == JOB_CANCELLED;
        if (!run.id || !(run.state == JOB_SCHEDULED || run.state == JOB_READY || is_cancelled))
            continue;
        to->runs[to->run_count++] = run.id;
        to->has_delayed_run |= run.attempts > 0;
        to->has_cancelled_run |= is_cancelled;
    }
    return 0;
}

/* Clears the waiting time if it no longer waits. The state may be outdated: its run may have been
 * submitted since, or its ledger row was refused. */
static int read_waiting_row(struct store *s, struct boot_schedule *to)
{
    struct ledger_row row = {0};
    int error = to->waiting_ms ? ledger_get(s, to->number, to->waiting_ms, &row) : 0;
    if (error == MUSTER_ENOTFOUND || row.verdict != VERDICT_WAITING)
        to->waiting_ms = 0;
    to->waiting_reason = row.reason;
    return error == MUSTER_ENOTFOUND ? 0 : error;
}

static int read_one(struct store *s, struct page *page, const struct cursor *c,
                    struct boot_schedule *to)
{
    struct dec d;
    struct schedule_record r;
    struct schedule_state state;
    uint32_t number = c->key.len == 4 ? key_u32_at(c->key, 0) : 0;
    if (number == 0 || number > s->schedule_high ||
        !frame_open(TABLE_SCHEDULE, c->key, c->value, &d) || !schedule_decode(&d, &r))
        return store_damaged(s, TABLE_SCHEDULE, c->key);
    int error = schedule_state_get(s, number, &state);
    if (error)
        return error == MUSTER_ENOTFOUND ? store_damaged(s, TABLE_SCHEDULE_STATE, c->key) : error;
    *to = (struct boot_schedule){.number = number,
                                 .paused = state.paused,
                                 .through_ms = state.through_ms,
                                 .waiting_ms = state.waiting_ms,
                                 .name = page_copy(page, r.name),
                                 .source = page_copy(page, r.source),
                                 .definition = page_copy(page, r.definition),
                                 .last = state.last,
                                 .missed = state.missed};
    error = read_waiting_row(s, to);
    return error ? error : copy_runs(s, page, state.runs, to);
}

/* *ret_count is the number of schedules. If `to` is not NULL, also reads them. */
static int read_all(struct store *s, struct page *page, struct boot_schedule *to,
                    uint32_t *ret_count)
{
    struct cursor c;
    *ret_count = 0;
    int error = cursor_open(&c, s->engine, TABLE_SCHEDULE);
    if (!error)
        error = cursor_seek(&c, SLICE_EMPTY);
    while (!error) {
        error = to ? read_one(s, page, &c, &to[*ret_count]) : 0;
        ++*ret_count;
        if (!error)
            error = cursor_next(&c);
    }
    cursor_close(&c);
    return error == MUSTER_ENOTFOUND ? 0 : store_failed(s, error);
}

/* ---- files of sources ---- */

static int read_source(struct store *s, struct page *page, const struct cursor *c,
                       struct boot_source *to)
{
    struct dec d;
    size_t prefix = strlen(META_SOURCE);
    if (!frame_open(TABLE_META, c->key, c->value, &d))
        return store_damaged(s, TABLE_META, c->key);
    struct slice hashes = dec_rest(&d);
    to->source = page_copy(page, slice_of(c->key.data + prefix, c->key.len - prefix));
    to->hashes = page_copy(page, hashes);
    return 0;
}

/* Like read_all(). */
static int read_sources(struct store *s, struct page *page, struct boot_source *to,
                        uint32_t *ret_count)
{
    struct cursor c;
    *ret_count = 0;
    int error = cursor_open(&c, s->engine, TABLE_META);
    if (!error)
        error = cursor_seek(&c, slice_str(META_SOURCE));
    while (!error && key_starts(c.key, META_SOURCE, strlen(META_SOURCE))) {
        error = to ? read_source(s, page, &c, &to[*ret_count]) : 0;
        ++*ret_count;
        if (!error)
            error = cursor_next(&c);
    }
    cursor_close(&c);
    return !error || error == MUSTER_ENOTFOUND ? 0 : store_failed(s, error);
}

static int boot_sources(struct store *s, struct page *page, struct boot *ret)
{
    uint32_t count;
    int error = read_sources(s, page, NULL, &count);
    if (error || count == 0)
        return error;
    struct boot_source *all = page_alloc(page, count * sizeof(*all));
    if (!all)
        return store_nomem(s);
    error = read_sources(s, page, all, &count);
    ret->sources = all;
    ret->source_count = error ? 0 : count;
    return error;
}

int boot_schedules(struct store *s, struct page *page, struct boot *ret)
{
    uint32_t count;
    ret->schedule_high = s->schedule_high;
    int error = boot_sources(s, page, ret);
    if (!error)
        error = read_all(s, page, NULL, &count);
    if (error || count == 0)
        return error;
    struct boot_schedule *all = page_alloc(page, count * sizeof(*all));
    if (!all)
        return store_nomem(s);
    error = read_all(s, page, all, &count);
    ret->schedules = all;
    ret->schedule_count = error ? 0 : count;
    return error;
}
