/* reply_schedules.c: writes schedules, verdicts and ledgers as msgpack. */
#include "broker/run/out/reply_schedules.h"

#include "broker/run/out/pairs.h"
#include "proto/base/err.h"
#include "proto/base/limits.h"

void reply_put(struct buf *out, uint32_t count, uint32_t changed)
{
    struct map_writer map = wire_map_begin(out);
    put_number(&map, "put", count);
    put_number(&map, "changed", changed);
    wire_map_end(&map);
}

/* ---- schedules ---- */

static void put_verdict(struct map_writer *map, const struct ledger_row *row)
{
    put_number(map, "nominal", row->nominal_ms);
    put_number(map, "judged", row->judged_ms);
    put_cstr(map, "verdict", fire_verdict_name((enum fire_verdict)row->verdict));
    put_cstr(map, "reason", fire_reason_name((enum fire_reason)row->reason));
    put_id(put_key(map, "job"), row->job);
}

static void put_row_or_nil(struct map_writer *map, const char *key, const struct ledger_row *row)
{
    struct buf *out = put_key(map, key);
    if (row->judged_ms == 0) {
        wire_nil(out);
        return;
    }
    struct map_writer inner = wire_map_begin(out);
    put_verdict(&inner, row);
    wire_map_end(&inner);
}

static void put_runs(struct map_writer *map, const struct schedule_view *view)
{
    struct buf *out = put_key(map, "runs");
    wire_array(out, view->run_count);
    for (uint32_t i = 0; i < view->run_count; i++)
        put_id(out, view->runs[i]);
}

static void put_schedule(struct buf *out, const struct schedule_view *view)
{
    struct map_writer map = wire_map_begin(out);
    put_text(&map, "name", view->name);
    put_number(&map, "revision", view->revision);
    put_bool(&map, "deleted", view->deleted);
    if (!view->deleted) {
        put_text(&map, "source", view->source);
        put_bool(&map, "paused", view->paused);
        put_number(&map, "through", view->through_ms);
        put_nonzero(&map, "waiting", view->waiting_ms);
        put_runs(&map, view);
        put_row_or_nil(&map, "last", &view->last);
        put_row_or_nil(&map, "missed", &view->missed);
        wire_bin(put_key(&map, "definition"), view->definition);
    }
    wire_map_end(&map);
}

void reply_schedules(struct buf *out, const struct schedule_page *page)
{
    struct map_writer map = wire_map_begin(out);
    put_number(&map, "now", page->now_ms);
    put_number(&map, "epoch", page->epoch);
    put_number(&map, "revision", page->revision);
    put_number(&map, "newest", page->newest);
    put_bool(&map, "reset", page->reset);
    put_bool(&map, "outdated", page->outdated);
    wire_array(put_key(&map, "schedules"), page->count);
    for (uint32_t i = 0; i < page->count; i++)
        put_schedule(out, &page->views[i]);
    wire_map_end(&map);
}

void reply_acts(struct buf *out, const struct slice *names, const int *errors, uint32_t count)
{
    wire_array(out, count);
    for (uint32_t i = 0; i < count; i++) {
        struct map_writer map = wire_map_begin(out);
        put_text(&map, "name", names[i]);
        put_cstr(&map, "code", errors[i] ? err_code(errors[i]) : NULL);
        wire_map_end(&map);
    }
}

/* ---- FIRE and the ledger ---- */

static void put_column(struct map_writer *map, const char *key, const uint64_t *numbers,
                       uint32_t count)
{
    uint8_t column[8 * FIRE_MAX];
    count = count < FIRE_MAX ? count : FIRE_MAX;
    for (uint32_t i = 0; i < count; i++)
        column_put_u64(column, i, numbers[i]);
    wire_bin(put_key(map, key), slice_of(column, 8 * (size_t)count));
}

void reply_fire(struct buf *out, uint64_t now_ms, const struct fire_answers *answers)
{
    struct map_writer map = wire_map_begin(out);
    put_number(&map, "now", now_ms);
    wire_bin(put_key(&map, "verdicts"), slice_of(answers->verdicts, answers->count));
    wire_bin(put_key(&map, "reasons"), slice_of(answers->reasons, answers->count));
    put_column(&map, "through", answers->through_ms, answers->count);
    put_column(&map, "jobs", answers->jobs, answers->count);
    wire_map_end(&map);
}

void reply_ledger(struct buf *out, const struct ledger_row *rows, const char *const *job_states,
                  uint32_t count)
{
    wire_array(out, count);
    for (uint32_t i = 0; i < count; i++) {
        struct map_writer map = wire_map_begin(out);
        put_verdict(&map, &rows[i]);
        put_cstr(&map, "job_state", job_states[i]);
        put_nonzero(&map, "first", rows[i].first_ms);
        put_nonzero(&map, "count", rows[i].count);
        wire_map_end(&map);
    }
}

void reply_ledger_with_forgotten(struct buf *out, const struct ledger_row *rows,
                                 const char *const *job_states, uint32_t count,
                                 struct forgotten_times forgotten)
{
    struct map_writer map = wire_map_begin(out);
    put_number(&map, "forgotten_from", forgotten.from_ms);
    put_number(&map, "forgotten_through", forgotten.through_ms);
    reply_ledger(put_key(&map, "rows"), rows, job_states, count);
    wire_map_end(&map);
}
