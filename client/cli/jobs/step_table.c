/* step_table.c: one line for each step, which fits the terminal. */
#include "client/cli/jobs/step_table.h"

#include "client/cli/term/table.h"
#include "client/lib/reply_fields.h"
#include "proto/json/json.h"
#include "proto/model/step.h"

#define NAME_MIN_WIDTH   12  /* characters */
#define RESULT_MIN_WIDTH 30  /* enough for "until" and a time */
#define NARROW           110 /* a terminal up to this width may have to do without STARTED */

/* Returns the value's JSON as a string. It is converted directly, since a jansson tree would round
 * large integers. */
static json_t *msgpack_to_json_string(struct slice value)
{
    struct buf text;
    buf_init(&text, SIZE_MAX / 2);
    json_t *shown =
        msgpack_to_json(value, &text) ? NULL : json_stringn((const char *)text.data, text.len);
    buf_fini(&text);
    return shown;
}

/* Returns the step's error or value, or else its deadline, or NULL if there is nothing to show. */
static json_t *format_step_result(struct slice step)
{
    struct slice error = field_value(step, "error"), until = field_text(step, "until");
    struct slice code = field_text(error, "code"), message = field_text(error, "message");
    struct slice state = field_text(step, "state");
    uint64_t bytes = field_number(step, "result_bytes");
    if (code.len)
        return json_sprintf("%.*s%s%.*s", SLICE_FMT(code), message.len ? ": " : "",
                            SLICE_FMT(message));
    if (slice_is(state, "open") && until.len)
        return json_sprintf("until %.*s", SLICE_FMT(until));
    if (!slice_is(state, "done"))
        return NULL;
    if (slice_is(field_text(step, "type"), "sleep"))
        return field_time_ms(step, "ended_at") < field_time_ms(step, "until")
                   ? json_string("skipped")
                   : NULL;
    if (field_wire_token(step, "result").kind == WIRE_NIL && bytes > 1)
        return json_sprintf("(%llu bytes, not shown)", (unsigned long long)bytes);
    return msgpack_to_json_string(field_value(step, "result"));
}

static void set_state_and_result(json_t *row, const char *state, json_t *result)
{
    (void)json_object_set_new(row, "state", json_string(state));
    (void)json_object_set_new(row, "result_text", result);
}

/* Puts plain words in the place of a reserved code or name. */
static void explain_reserved(struct slice job, struct slice step, json_t *row)
{
    struct slice error = field_value(step, "error");
    struct slice code = field_text(error, "code"), message = field_text(error, "message");
    bool runs = field_job_state(job) == JOB_RUNNING || field_bool(job, "stopping", false);
    bool last = slice_is(code, STEP_CODE_LAST_TRY);
    if (last || slice_is(code, STEP_CODE_TRYING))
        set_state_and_result(row, runs ? "running" : "interrupted",
                             last ? json_string("last try") : json_null());
    else if (slice_is(code, STEP_CODE_GIVEN_UP))
        set_state_and_result(row, "given up", json_sprintf("%.*s", SLICE_FMT(message)));
    else if (slice_is(code, STEP_CODE_UNSTORED))
        set_state_and_result(row, "done",
                             json_sprintf("value not stored: %.*s", SLICE_FMT(message)));
    else if (slice_is(field_text(step, "name"), STEP_KEYS_NAME))
        set_state_and_result(row, "done",
                             json_sprintf("started over with the keys %.*s.%s/NAME",
                                          SLICE_FMT(field_text(job, "id")),
                                          json_text(row, "result_text")));
}

/* Begins the result of a wait that names its signals with "signal approved or rejected". */
static void prepend_signals(json_t *row)
{
    const json_t *signals = json_object_get(row, "signals");
    for (size_t count = json_array_size(signals), i = count; i--;) {
        const char *name = json_string_value(json_array_get(signals, i));
        const char *rest = json_text(row, "result_text");
        json_t *text = json_sprintf("%s %s%s%s", i ? " or" : "signal", name ? name : "",
                                    i + 1 == count && *rest ? ": " : "", rest);
        (void)json_object_set_new(row, "result_text", text);
    }
}

static json_t *make_step_row(struct slice job, struct slice step)
{
    json_t *row = msgpack_to_jansson(step);
    uint64_t started_ms = field_time_ms(step, "started_at");
    uint64_t ended_ms = field_time_ms(step, "ended_at");
    (void)json_object_set_new(row, "result_text", format_step_result(step));
    explain_reserved(job, step, row);
    prepend_signals(row);
    if (ended_ms && ended_ms >= started_ms)
        (void)json_object_set_new(row, "took", json_integer((json_int_t)(ended_ms - started_ms)));
    if (!field_number(step, "tries"))
        (void)json_object_del(row, "tries");
    return row;
}

void step_table_print(const struct cli *cli, struct slice job)
{
    struct table_column columns[] = {
        {"STEP", "name", TABLE_TEXT},
        {"TYPE", "type", TABLE_TEXT},
        {"STATE", "state", TABLE_TEXT},
        {"STARTED", "started_at", TABLE_TEXT},
        {"TOOK", "took", TABLE_MS},
        {"TRIES", "tries", TABLE_NUMBER},
        {"RESULT", "result_text", TABLE_TEXT},
        {0},
    };
    struct field_list list = field_entries_of(field_value(job, "steps"));
    if (!list.count)
        return;
    json_t *rows = json_array();
    for (struct slice step; field_list_next(&list, &step);)
        (void)json_array_append_new(rows, make_step_row(job, step));
    if (table_room(cli) <= NARROW)
        table_drop_if_wide(cli, columns, rows, "started_at");
    table_trim(cli, columns, rows, "result_text", RESULT_MIN_WIDTH);
    table_squeeze(cli, columns, rows, "name", NAME_MIN_WIDTH);
    (void)putchar('\n');
    table_print(cli, columns, rows);
    json_decref(rows);
}
