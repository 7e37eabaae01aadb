/* status.c: interprets a schedule in a SCHEDULES answer with this machine's time zones. */
#include "client/schedules/status.h"

#include <stdio.h>

#include "client/cron/occurrence.h"
#include "client/cron/plan_of.h"
#include "client/lib/reply.h"
#include "client/schedules/entry_view.h"
#include "proto/base/text/text.h"
#include "proto/model/schedule.h"

#define SECOND_MS 1000

bool source_is_application(const char *source)
{
    static const char prefix[] = SOURCE_OF_APPLICATIONS "/";
    return strcmp(source, SOURCE_OF_APPLICATIONS) == 0 ||
           strncmp(source, prefix, sizeof prefix - 1) == 0;
}

/* Decodes the definition and computes its plan. Either can fail: the definition may come from a
 * newer program, or name a time zone that this machine lacks. */
static void decode_definition_and_plan(struct schedule_status *status, struct zones *zones)
{
    int error = wire_decode_schedule(status->stored.definition, &status->definition, status->why,
                                     sizeof status->why);
    status->readable = !error;
    if (error)
        return;
    error = plan_of(zones, &status->definition, &status->plan, status->why, sizeof status->why);
    status->planned = !error;
    if (error && !status->why[0])
        (void)snprintf(status->why, sizeof status->why, "%s", err_text(error));
}

int schedule_status_read_next(struct schedules_answer *answer, struct zones *zones,
                              struct schedule_status *ret)
{
    struct wire_reader ahead = answer->items;
    *ret = (struct schedule_status){.now_ms = answer->now_ms, .epoch = answer->epoch};
    if (answer->left && wire_skip(&ahead, &ret->raw))
        return MUSTER_EPROTO;
    int more = schedules_answer_next(answer, &ret->stored);
    if (more == 1 && zones && !ret->stored.deleted)
        decode_definition_and_plan(ret, zones);
    return more;
}

int schedules_page_read(const muster_reply_t *reply, struct zones *zones,
                        const struct schedules_reader *reader, struct schedules_cursor *cursor)
{
    struct schedules_answer answer;
    struct schedule_status status;
    int more = 0, error = schedules_answer_read(reply_body(reply), &answer);
    if (!error && answer.reset && reader->forget)
        reader->forget(reader->user);
    while (!error && (more = schedule_status_read_next(&answer, zones, &status)) == 1)
        error = reader->take(reader->user, &status);
    if (error || more < 0)
        return error ? error : MUSTER_EPROTO;
    return schedules_cursor_advance(cursor, &answer, muster_reply_more(reply, NULL));
}

/* ---- times ---- */

bool schedule_next_occurrence(const struct schedule_status *status, struct occurrence *ret)
{
    /* Nothing before `through` runs again, even if the clock went back. */
    uint64_t after =
        status->stored.through_ms > status->now_ms ? status->stored.through_ms : status->now_ms;
    return status->planned && plan_next(&status->plan, (int64_t)(after / SECOND_MS), ret);
}

uint64_t schedule_first_overdue_ms(const struct schedule_status *status)
{
    struct occurrence due;
    if (!status->planned || status->stored.paused || status->stored.through_ms >= status->now_ms ||
        !plan_next(&status->plan, (int64_t)(status->stored.through_ms / SECOND_MS), &due))
        return 0;
    uint64_t due_ms = (uint64_t)due.utc * SECOND_MS;
    return due_ms <= status->now_ms ? due_ms : 0;
}

const char *schedule_state_name(const struct schedule_status *status)
{
    struct occurrence next;
    if (!status->planned)
        return "error";
    if (!schedule_first_overdue_ms(status) && !schedule_next_occurrence(status, &next))
        return "ended";
    if (status->stored.paused)
        return "paused";
    return status->plan.start > (int64_t)(status->now_ms / SECOND_MS) ? "begins" : "active";
}

uint64_t schedule_choose_manual_run_time(uint64_t now_ms, uint64_t after_ms)
{
    uint64_t ms = now_ms > after_ms ? now_ms : after_ms + 1;
    uint64_t rest = ms % SECOND_MS;
    if (rest < NOMINAL_TRIGGER_MIN)
        return ms + NOMINAL_TRIGGER_MIN - rest;
    if (rest > NOMINAL_TRIGGER_MAX)
        return ms + SECOND_MS - rest + NOMINAL_TRIGGER_MIN;
    return ms;
}

static json_t *time_json(uint64_t unix_ms)
{
    char text[TIME_TEXT_BYTES];
    time_format(unix_ms, text);
    return unix_ms ? json_string(text) : json_null();
}

json_t *schedule_time_field_json(struct slice map, const char *key)
{
    return time_json(field_number(map, key));
}

json_t *schedule_field_json(struct slice map, const char *key)
{
    struct slice value = field_value(map, key);
    return value.len ? msgpack_to_jansson(value) : json_null();
}

/* ---- JSON ---- */

/* Converts a row of the ledger, or the last verdict of a schedule, to JSON; null if there is
 * none. */
static json_t *verdict_json(struct slice row)
{
    if (!field_pairs_of(row).left.data)
        return json_null();
    return json_pack("{s:o, s:o, s:o, s:o, s:o}", "nominal_time",
                     schedule_time_field_json(row, "nominal"), "verdict",
                     schedule_field_json(row, "verdict"), "reason",
                     schedule_field_json(row, "reason"), "job", schedule_field_json(row, "job"),
                     "judged_at", schedule_time_field_json(row, "judged"));
}

static json_t *next_times_json(const struct schedule_status *status, unsigned count)
{
    json_t *times = json_array();
    struct occurrence next;
    bool more = !status->stored.paused && schedule_next_occurrence(status, &next);
    for (unsigned i = 0; i < count && more; i++, more = plan_next(&status->plan, next.utc, &next))
        (void)json_array_append_new(times, occurrence_to_json(&next));
    return times;
}

json_t *schedule_json(const struct schedule_status *status, unsigned count)
{
    struct slice state = status->raw;
    bool has_runs = field_entries_of(field_value(state, "runs")).left.data;
    return json_pack("{s:o, s:o, s:b, s:s, s:o, s:o, s:o, s:o, s:o, s:o, s:o, s:o, s:s?}", "name",
                     schedule_field_json(state, "name"), "source",
                     schedule_field_json(state, "source"), "paused", status->stored.paused, "state",
                     schedule_state_name(status), "through", time_json(status->stored.through_ms),
                     "owed_since", time_json(schedule_first_overdue_ms(status)), "waiting",
                     schedule_time_field_json(state, "waiting"), "runs",
                     has_runs ? schedule_field_json(state, "runs") : json_null(), "last",
                     verdict_json(field_value(state, "last")), "missed",
                     verdict_json(field_value(state, "missed")), "next",
                     next_times_json(status, count), "entry",
                     status->readable ? entry_view(&status->definition) : json_null(), "error",
                     status->planned ? NULL : status->why);
}

json_t *schedule_ledger_row_json(struct slice row)
{
    json_t *object = verdict_json(row);
    (void)json_object_set_new(object, "job_state", schedule_field_json(row, "job_state"));
    (void)json_object_set_new(object, "first_time", schedule_time_field_json(row, "first"));
    (void)json_object_set_new(object, "count", schedule_field_json(row, "count"));
    return object;
}

struct msg ledger_make_request(const char *name, uint64_t from_ms, uint64_t before_ms,
                               uint64_t limit)
{
    struct msg m = {.type = MSG_LEDGER};
    m.ledger.name = slice_str(name);
    m.ledger.from_ms = from_ms;
    m.ledger.before_ms = before_ms;
    m.ledger.limit = limit;
    return m;
}

int ledger_page_read(struct slice body, uint64_t *before_ms, struct field_list *ret_rows)
{
    struct field_list rows = field_entries_of(body), rest = rows;
    uint64_t last_ms = *before_ms;
    *ret_rows = (struct field_list){0};
    for (struct slice row; field_list_next(&rest, &row);)
        last_ms = field_number(row, "nominal");
    bool advances = last_ms && (!*before_ms || last_ms < *before_ms);
    if (!rows.left.data || rest.count || (rows.count && !advances))
        return MUSTER_EPROTO;
    *before_ms = last_ms;
    *ret_rows = rows;
    return 0;
}
