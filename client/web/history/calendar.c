/* calendar.c: counts a schedule's verdicts in time slots. Only slots with a count have a cell, so
 * infrequent schedules need little memory. */
#include "client/web/history/calendar.h"

#include <stdio.h>
#include <stdlib.h>

#include "client/schedules/status.h"
#include "proto/base/text/civil.h"

#define SLOT_MS  (CALENDAR_SLOT_S * 1000ull)
#define MANY_MAX 100000 /* a row for several times is only split into this many */

void calendar_init(struct calendar *c)
{
    strmap_init(&c->entries);
}

static void entry_free(struct calendar_entry *e)
{
    free(e->cells);
    free(e);
}

void calendar_fini(struct calendar *c)
{
    size_t cursor = 0;
    for (void *e; (e = strmap_next(&c->entries, &cursor));)
        entry_free(e);
    strmap_fini(&c->entries);
}

void calendar_remove_entry(struct calendar *c, struct calendar_entry *e)
{
    (void)strmap_remove(&c->entries, slice_str(e->name));
    entry_free(e);
}

struct calendar_entry *calendar_find_or_add(struct calendar *c, struct slice name, bool make)
{
    struct calendar_entry *e = strmap_get(&c->entries, name);
    if (e || !make || !name_valid(name) || c->entries.count >= CALENDAR_SCHEDULES)
        return e;
    e = calloc(1, sizeof *e);
    if (!e)
        return NULL;
    e->changed_ms = e->begin_ms = UINT64_MAX;
    (void)snprintf(e->name, sizeof e->name, "%.*s", SLICE_FMT(name));
    if (!strmap_put(&c->entries, slice_str(e->name), e))
        return e;
    free(e);
    return NULL;
}

/* ---- counting ---- */

/* Returns the index of the first cell at or after the slot. */
static uint32_t find_cell_index(const struct calendar_entry *e, uint64_t slot)
{
    uint32_t low = 0, high = e->count;
    while (low < high) {
        uint32_t middle = low + (high - low) / 2;
        if (e->cells[middle].slot < slot)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

void calendar_clear_verdicts_from(struct calendar_entry *e, uint64_t from_ms)
{
    uint32_t kept = find_cell_index(e, from_ms / SLOT_MS);
    for (uint32_t at = kept; from_ms && at < e->count; at++)
        if (e->cells[at].completed)
            e->cells[kept++] = (struct calendar_cell){.slot = e->cells[at].slot,
                                                      .completed = e->cells[at].completed};
    e->count = kept;
    e->slot = 0;
}

void calendar_drop_old_cells(struct calendar_entry *e, uint64_t now_ms)
{
    const uint64_t kept_ms = CALENDAR_DAYS * CIVIL_DAY_SECONDS * 1000ull;
    uint64_t begin_ms = now_ms > kept_ms ? now_ms - kept_ms : 0;
    uint32_t old = find_cell_index(e, begin_ms / SLOT_MS);
    if (old)
        memmove(e->cells, e->cells + old, (e->count - old) * sizeof *e->cells);
    e->count -= old;
    if (e->since_ms && e->since_ms < begin_ms)
        e->since_ms = begin_ms;
}

static int grow_cells(struct calendar_entry *e)
{
    uint32_t room = e->room ? 2 * e->room : 16;
    struct calendar_cell *cells = realloc(e->cells, room * sizeof *cells);
    if (!cells)
        return MUSTER_ENOMEM;
    e->cells = cells;
    e->room = room;
    return 0;
}

int calendar_load_cells(struct calendar_entry *e, const void *cells, uint32_t count)
{
    while (e->room < count)
        if (grow_cells(e))
            return MUSTER_ENOMEM;
    if (count)
        memcpy(e->cells, cells, count * sizeof *e->cells);
    e->count = count;
    return 0;
}

/* Returns the cell of this time, after creating it if necessary. NULL: out of memory. */
static struct calendar_cell *find_or_add_cell(struct calendar_entry *e, uint64_t time_ms)
{
    uint64_t slot = time_ms / SLOT_MS;
    uint32_t at = find_cell_index(e, slot);
    if (at == e->count || e->cells[at].slot != slot) {
        if (e->count == e->room && grow_cells(e))
            return NULL;
        memmove(e->cells + at + 1, e->cells + at, (e->count - at) * sizeof *e->cells);
        e->cells[at] = (struct calendar_cell){.slot = (uint32_t)slot};
        e->count++;
    }
    return &e->cells[at];
}

static void add_saturating(uint16_t *count, uint64_t amount)
{
    *count = *count + amount < UINT16_MAX ? (uint16_t)(*count + amount) : UINT16_MAX;
}

static bool parse_verdict(struct slice row, enum fire_verdict *ret)
{
    struct slice name = field_text(row, "verdict");
    for (int i = 0; i < VERDICT_STORED_COUNT; i++)
        if (slice_is(name, fire_verdict_name((enum fire_verdict)i))) {
            *ret = (enum fire_verdict)i;
            return true;
        }
    return false;
}

static int count_verdict_in_slot(struct calendar_entry *e, struct slice row,
                                 enum fire_verdict verdict)
{
    struct calendar_cell *cell = find_or_add_cell(e, field_number(row, "nominal"));
    uint64_t amount = field_number(row, "count");
    if (!cell)
        return MUSTER_ENOMEM;
    add_saturating(&cell->counts[verdict], amount ? amount : 1);
    if (cell->together && slice_is(field_text(row, "reason"), fire_reason_name(REASON_BACKFILL)))
        cell->together--;
    if (!slice_is(field_text(row, "job_state"), "completed"))
        return 0;
    e->completed = e->slot == cell->slot ? e->completed + 1 : 1;
    e->slot = cell->slot;
    if (e->completed > cell->completed)
        add_saturating(&cell->completed, 1);
    return 0;
}

/* Counts a row that stands for several missed times, each in the slot in which it was due. Rows
 * come newest first, so this one is counted before the rows of backfill runs that made up for its
 * times. */
static int spread_missed_times(struct calendar_entry *e, struct slice row)
{
    uint64_t from_ms = field_number(row, "judged") > e->read_ms ? 0 : e->begin_ms;
    int64_t at = (int64_t)(field_number(row, "first") / 1000) - 1;
    int64_t last = (int64_t)(field_number(row, "nominal") / 1000);
    struct occurrence o;
    for (uint64_t i = field_number(row, "count"); i && plan_next(&e->plan, at, &o); i--) {
        at = o.utc;
        if (at > last)
            break;
        if ((uint64_t)at * 1000 < from_ms)
            continue;
        struct calendar_cell *cell = find_or_add_cell(e, (uint64_t)at * 1000);
        if (!cell)
            return MUSTER_ENOMEM;
        add_saturating(&cell->together, 1);
    }
    return 0;
}

int calendar_count_row(struct calendar_entry *e, struct slice row)
{
    uint64_t amount = field_number(row, "count");
    enum fire_verdict verdict;
    if (!parse_verdict(row, &verdict))
        return 0;
    bool spread = verdict == VERDICT_MISSED && amount && amount <= MANY_MAX && e->planned &&
                  field_number(row, "first");
    return spread ? spread_missed_times(e, row) : count_verdict_in_slot(e, row, verdict);
}

/* ---- output ---- */

static json_t *date_json(int64_t day)
{
    struct civil_date date = civil_date_of(day);
    return json_sprintf("%04d-%02d-%02d", (int)date.year, date.month, date.day);
}

static json_t *day_json(int64_t day, const uint64_t counts[VERDICT_STORED_COUNT],
                        json_int_t completed)
{
    json_t *object = json_pack("{s:o, s:I}", "date", date_json(day), "completed", completed);
    for (int i = 0; i < VERDICT_STORED_COUNT; i++)
        (void)json_object_set_new(object, fire_verdict_name((enum fire_verdict)i),
                                  json_integer((json_int_t)counts[i]));
    return object;
}

static int32_t utc_offset_at(const struct zone *zone, int64_t utc)
{
    struct zone_period period = {0};
    if (zone)
        zone_period_at(zone, utc, &period);
    return period.offset;
}

static int64_t local_day_of(int64_t utc, const struct zone *zone)
{
    return civil_floor_div(utc + utc_offset_at(zone, utc), CIVIL_DAY_SECONDS);
}

/* Returns the Unix time of a local day's last second, even if the clock changes on that day. */
static int64_t last_second_of_day(int64_t day, const struct zone *zone)
{
    int64_t local = (day + 1) * CIVIL_DAY_SECONDS - 1;
    int64_t utc = local - utc_offset_at(zone, local);
    return local - utc_offset_at(zone, utc);
}

static json_t *upcoming_run_dates_json(const struct calendar_entry *e, const struct zone *zone,
                                       int64_t now)
{
    json_t *dates = json_array();
    int64_t last = local_day_of(now, zone) + CALENDAR_AHEAD;
    struct occurrence o = {.utc = now};
    while (e->planned && !e->paused && plan_next(&e->plan, o.utc, &o)) {
        int64_t day = local_day_of(o.utc, zone), end = last_second_of_day(day, zone);
        if (day > last)
            break;
        (void)json_array_append_new(dates, date_json(day));
        o.utc = end > o.utc ? end : o.utc;
    }
    return dates;
}

json_t *calendar_schedule_days_json(const struct calendar_entry *e, const struct zone *zone,
                                    uint64_t now_ms)
{
    json_t *days = json_array();
    char since[TIME_TEXT_BYTES];
    time_format(e->since_ms, since);
    for (uint32_t at = 0; at < e->count;) {
        uint64_t counts[VERDICT_STORED_COUNT] = {0};
        json_int_t completed = 0;
        int64_t day = local_day_of((int64_t)e->cells[at].slot * CALENDAR_SLOT_S, zone);
        for (; at < e->count; at++) {
            const struct calendar_cell *cell = &e->cells[at];
            if (local_day_of((int64_t)cell->slot * CALENDAR_SLOT_S, zone) != day)
                break;
            for (int i = 0; i < VERDICT_STORED_COUNT; i++)
                counts[i] += cell->counts[i];
            counts[VERDICT_MISSED] += cell->together;
            completed += cell->completed;
        }
        (void)json_array_append_new(days, day_json(day, counts, completed));
    }
    return json_pack("{s:s, s:s, s:o, s:o}", "name", e->name, "known_since", since, "days", days,
                     "due", upcoming_run_dates_json(e, zone, (int64_t)(now_ms / 1000)));
}
