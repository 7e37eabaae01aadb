/* status.c: interprets a schedule in a SCHEDULES answer with this machine's time zones. */
#include "client/schedules/status.h"

#include <stdio.h>

#include "client/cron/occurrence.h"
#include "client/cron/plan_of.h"
#include "client/schedules/entry_view.h"
#include "proto/base/text/text.h"
#include "proto/model/schedule.h"

#define SECOND_MS 1000

/* Reads the definition, which may come from a newer program, with a time zone of another
 * machine. */
static void read_definition(struct schedule_status *seen, struct zones *zones)
{
    int error =
        wire_decode_schedule(seen->told.definition, &seen->definition, seen->why, sizeof seen->why);
    seen->readable = !error;
    if (error)
        return;
    error = plan_of(zones, &seen->definition, &seen->plan, seen->why, sizeof seen->why);
    seen->planned = !error;
    if (error && !seen->why[0])
        (void)snprintf(seen->why, sizeof seen->why, "%s", err_text(error));
}

int schedule_status_next(struct schedules_answer *answer, struct zones *zones,
                         struct schedule_status *ret)
{
    struct wire_reader ahead = answer->items;
    *ret = (struct schedule_status){.now_ms = answer->now_ms, .epoch = answer->epoch};
    if (answer->left && wire_skip(&ahead, &ret->raw))
        return MUSTER_EPROTO;
    int more = schedules_answer_next(answer, &ret->told);
    if (more == 1 && zones && !ret->told.deleted)
        read_definition(ret, zones);
    return more;
}

/* ---- times ---- */

bool schedule_next(const struct schedule_status *seen, struct occurrence *ret)
{
    /* Nothing before `through` runs again, even if the clock went back. */
    uint64_t after = seen->told.through_ms > seen->now_ms ? seen->told.through_ms : seen->now_ms;
    return seen->planned && plan_next(&seen->plan, (int64_t)(after / SECOND_MS), ret);
}

uint64_t schedule_first_due(const struct schedule_status *seen)
{
    struct occurrence due;
    if (!seen->planned || seen->told.paused || seen->told.through_ms >= seen->now_ms ||
        !plan_next(&seen->plan, (int64_t)(seen->told.through_ms / SECOND_MS), &due))
        return 0;
    uint64_t due_ms = (uint64_t)due.utc * SECOND_MS;
    return due_ms <= seen->now_ms ? due_ms : 0;
}

const char *schedule_state(const struct schedule_status *seen)
{
    struct occurrence next;
    if (!seen->planned)
        return "error";
    if (!schedule_first_due(seen) && !schedule_next(seen, &next))
        return "ended";
    if (seen->told.paused)
        return "paused";
    return seen->plan.start > (int64_t)(seen->now_ms / SECOND_MS) ? "begins" : "active";
}

uint64_t schedule_by_hand(uint64_t now_ms, uint64_t after_ms)
{
    uint64_t ms = now_ms > after_ms ? now_ms : after_ms + 1;
    uint64_t rest = ms % SECOND_MS;
    if (rest < NOMINAL_TRIGGER_MIN)
        return ms + NOMINAL_TRIGGER_MIN - rest;
    if (rest > NOMINAL_TRIGGER_MAX)
        return ms + SECOND_MS - rest + NOMINAL_TRIGGER_MIN;
    return ms;
}

static json_t *schedule_time(uint64_t unix_ms)
{
    char text[TIME_TEXT_BYTES];
    time_format(unix_ms, text);
    return unix_ms ? json_string(text) : json_null();
}

json_t *schedule_time_of(const json_t *object, const char *key)
{
    const json_t *value = json_object_get(object, key);
    return schedule_time(json_is_integer(value) ? (uint64_t)json_integer_value(value) : 0);
}

/* ---- JSON ---- */

static json_t *last_json(const json_t *last)
{
    if (!json_is_object(last))
        return json_null();
    return json_pack("{s:o, s:O?, s:O?, s:O?, s:o}", "nominal_time",
                     schedule_time_of(last, "nominal"), "verdict", json_object_get(last, "verdict"),
                     "reason", json_object_get(last, "reason"), "job", json_object_get(last, "job"),
                     "judged_at", schedule_time_of(last, "judged"));
}

static json_t *next_json(const struct schedule_status *seen, unsigned count)
{
    json_t *times = json_array();
    struct occurrence next;
    bool more = !seen->told.paused && schedule_next(seen, &next);
    for (unsigned i = 0; i < count && more; i++, more = plan_next(&seen->plan, next.utc, &next))
        (void)json_array_append_new(times, occurrence_json(&next));
    return times;
}

json_t *schedule_json(const struct schedule_status *seen, unsigned count)
{
    json_t *state = msgpack_to_jansson(seen->raw);
    if (!json_is_object(state)) {
        json_decref(state);
        return NULL;
    }
    json_t *runs = json_object_get(state, "runs");
    json_t *object = json_pack(
        "{s:O, s:O?, s:b, s:s, s:o, s:o, s:o, s:O, s:o, s:o, s:o, s:s?}", "name",
        json_object_get(state, "name"), "source", json_object_get(state, "source"), "paused",
        seen->told.paused, "state", schedule_state(seen), "through",
        schedule_time(seen->told.through_ms), "owed_since", schedule_time(schedule_first_due(seen)),
        "waiting", schedule_time_of(state, "waiting"), "runs",
        json_is_array(runs) ? runs : json_null(), "last", last_json(json_object_get(state, "last")),
        "next", next_json(seen, count), "entry",
        seen->readable ? entry_view(&seen->definition) : json_null(), "error",
        seen->planned ? NULL : seen->why);
    json_decref(state);
    return object;
}

json_t *schedule_ledger_json(const json_t *row)
{
    json_t *count = json_object_get(row, "count");
    return json_pack("{s:o, s:O?, s:O?, s:O?, s:o, s:o, s:O?}", "nominal_time",
                     schedule_time_of(row, "nominal"), "verdict", json_object_get(row, "verdict"),
                     "reason", json_object_get(row, "reason"), "job", json_object_get(row, "job"),
                     "judged_at", schedule_time_of(row, "judged"), "first_time",
                     schedule_time_of(row, "first"), "count", count);
}

struct msg ledger_request(const char *name, uint64_t from_ms, uint64_t before_ms, uint64_t limit)
{
    struct msg m = {.type = MSG_LEDGER};
    m.ledger.name = slice_str(name);
    m.ledger.from_ms = from_ms;
    m.ledger.before_ms = before_ms;
    m.ledger.limit = limit;
    return m;
}

json_t *ledger_page(struct slice body, uint64_t *before_ms)
{
    json_t *rows = msgpack_to_jansson(body);
    size_t count = json_array_size(rows);
    uint64_t last_ms = count ? ledger_number(json_array_get(rows, count - 1), "nominal") : 0;
    bool on = !count || (last_ms && (!*before_ms || last_ms < *before_ms));
    if (!json_is_array(rows) || !on) {
        json_decref(rows);
        return NULL;
    }
    *before_ms = count ? last_ms : *before_ms;
    return rows;
}

uint64_t ledger_number(const json_t *row, const char *key)
{
    json_int_t number = json_integer_value(json_object_get(row, key));
    return number > 0 ? (uint64_t)number : 0;
}
