/* scope_changes.c: compares the file with the record of what was last applied, which the broker
 * stores. The file, the record and the broker's settings all have the form {SCOPE: {NAME: TEXT}}.
 *
 * Before a setting is sent, the record gets null for it. So after an interruption, it differs from
 * every file, and the next run sets or removes it, even if that run is a rollback. */
#include "client/cli/cluster/scope_changes.h"

#include "client/lib/brokers_status.h"
#include "client/lib/limits.h"
#include "proto/base/os/log_line.h"
#include "proto/json/json.h"
#include "proto/wire/wire.h"

#define SHOWN "%.100s" /* a value in a log line */

struct run {
    struct cli *cli;
    const struct scope_form *form;
    const char *section;
    json_t *record;
    json_t *actual;  /* the broker's settings */
    bool may_record; /* only an admin key for all queues may */
    int status;      /* after the first failure, nothing more is sent */
};

/* ---- settings as text ---- */

static const json_t *find_setting(const json_t *all, const char *scope, const char *name)
{
    return json_object_get(json_object_get(all, scope), name);
}

/* Returns the setting's text, or NULL if it has none. */
static const char *find_text(const json_t *all, const char *scope, const char *name)
{
    return json_string_value(find_setting(all, scope, name));
}

static void require_memory(struct run *r, bool has_memory)
{
    if (!has_memory && !r->status)
        r->status = cli_error(r->cli, MUSTER_ENOMEM, "out of memory");
}

/* Takes the reference to `value`. */
static void put_setting(struct run *r, json_t *all, const char *scope, const char *name,
                        json_t *value)
{
    if (!json_is_object(json_object_get(all, scope)))
        (void)json_object_set_new(all, scope, json_object());
    require_memory(r, json_object_set_new(json_object_get(all, scope), name, value) == 0);
}

static bool encode_setting(const struct run *r, const char *name, const char *text, struct buf *out)
{
    struct msg m = r->form->new_message((struct scope){0});
    return r->form->add_setting(&m, name, text) && wire_encode(out, &m) == 0;
}

/* Compares the values, so that 60s equals 1m. NULL stands for no value. */
static bool is_same_value(const struct run *r, const char *name, const char *a, const char *b)
{
    struct buf x, y;
    buf_init(&x, FRAME_OVERHEAD_BYTES);
    buf_init(&y, FRAME_OVERHEAD_BYTES);
    bool same = encode_setting(r, name, a, &x) && encode_setting(r, name, b, &y) &&
                slice_eq(buf_slice(&x), buf_slice(&y));
    buf_fini(&x);
    buf_fini(&y);
    return same;
}

/* ---- the broker ---- */

/* Returns the reply, which the caller destroys, or NULL after a failure. */
static muster_reply_t *ask(struct run *r, struct msg request)
{
    muster_reply_t *reply = NULL;
    if (r->status)
        return NULL;
    int error = brokers_ask_one(r->cli->client, 0, &request, cli_timeout_ms(r->cli), &reply);
    if (error == MUSTER_EDENIED && reply && request.type == MSG_APPLIED)
        r->may_record = false;
    else if (error)
        r->status = cli_reply_error(r->cli, error, reply, r->section);
    if (error)
        muster_reply_destroy(&reply);
    return reply;
}

/* Stores the record unless it is empty, and returns the reply as ask() does. */
static muster_reply_t *ask_about_record(struct run *r, struct slice record)
{
    struct msg m = {.type = MSG_APPLIED,
                    .applied = {.section = r->form->applied, .record = record}};
    return r->may_record ? ask(r, m) : NULL;
}

/* A record that cannot be read counts as none. */
static void read_record(struct run *r)
{
    muster_reply_t *reply = ask_about_record(r, SLICE_EMPTY);
    struct wire_reader reader = {reply ? reply_body(reply) : SLICE_EMPTY};
    struct wire_token token;
    if (wire_read(&reader, &token) == 0 && token.kind == WIRE_BIN)
        require_memory(r, json_load(token.bytes, 0, &r->record) != MUSTER_ENOMEM);
    if (!json_is_object(r->record)) {
        json_decref(r->record);
        r->record = json_object();
    }
    muster_reply_destroy(&reply);
}

static void write_record(struct run *r)
{
    char *text = json_dumps(r->record, JSON_COMPACT);
    require_memory(r, text != NULL);
    bool fits = slice_str(text).len <= APPLIED_RECORD_MAX;
    if (!fits)
        log_line(
            "warn",
            "%s: the section is too large to record, so every start and reload sets all of it, "
            "and removes nothing",
            r->section);
    muster_reply_t *reply = ask_about_record(r, slice_str(fits ? text : "{}"));
    muster_reply_destroy(&reply);
    free(text);
}

/* Adds the settings in a row of the broker's list, which also has other keys. */
static void add_actual_row(struct run *r, json_t *row)
{
    char scope[SCOPE_LABEL_BYTES];
    const char *name;
    json_t *value;
    struct msg scratch = r->form->new_message((struct scope){0});
    scope_format((struct scope){slice_str(json_text(row, "kind")),
                                slice_str(json_text(row, "queue")),
                                json_is_true(json_object_get(row, "each_group"))},
                 scope);
    json_object_foreach(row, name, value)
    {
        if (json_is_null(value) || !r->form->add_setting(&scratch, name, NULL))
            continue;
        char *printed = json_dumps(value, JSON_ENCODE_ANY);
        put_setting(r, r->actual, scope, name,
                    json_is_string(value) ? json_incref(value) : json_string(printed));
        free(printed);
    }
}

static void read_actual(struct run *r)
{
    size_t i;
    json_t *row;
    muster_reply_t *reply = ask(r, (struct msg){.type = r->form->list_request});
    json_t *rows = reply ? msgpack_to_jansson(reply_body(reply)) : NULL;
    (void)json_object_clear(r->actual);
    json_array_foreach(rows, i, row) add_actual_row(r, row);
    json_decref(rows);
    muster_reply_destroy(&reply);
}

/* ---- changes ---- */

/* Adds to `changes` each setting of `from` whose value in `wanted` is not the recorded one. */
static void find_changes(struct run *r, json_t *from, const json_t *wanted, json_t *changes)
{
    const char *scope, *name;
    json_t *settings, *value;
    json_object_foreach(from, scope, settings)
    {
        json_object_foreach(settings, name, value)
        {
            const char *recorded = find_text(r->record, scope, name);
            if (json_equal(find_setting(r->record, scope, name), find_setting(wanted, scope, name)))
                continue;
            if (!recorded || !is_same_value(r, name, recorded, find_text(wanted, scope, name)))
                put_setting(r, changes, scope, name, json_null());
        }
    }
}

/* The broker refuses a burst without a rate, and someone may have removed the file's rate. */
static bool is_burst_without_rate(const struct run *r, const char *scope, const json_t *changed,
                                  const char *name)
{
    const char *rate = limit_setting_names[LIMIT_RATE];
    return strcmp(name, limit_setting_names[LIMIT_BURST]) == 0 && !json_object_get(changed, rate) &&
           !find_text(r->actual, scope, rate);
}

static void send_changes_of_scope(struct run *r, const char *scope, json_t *changed,
                                  const json_t *wanted)
{
    const char *name;
    json_t *value;
    bool any = false;
    struct msg m = r->form->new_message(scope_parse(scope));
    json_object_foreach(changed, name, value)
    {
        const char *text = find_text(wanted, scope, name);
        if (r->status || is_burst_without_rate(r, scope, changed, name) ||
            !r->form->add_setting(&m, name, text))
            continue;
        any = true;
        const char *before = find_text(r->actual, scope, name);
        log_line("info", "%s: %s: setting %s to " SHOWN " (was " SHOWN ")", r->section, scope, name,
                 text ? text : "none", before ? before : "none");
    }
    muster_reply_t *reply = any ? ask(r, m) : NULL;
    muster_reply_destroy(&reply);
}

static void change_to(struct run *r, json_t *wanted)
{
    const char *scope;
    json_t *changed, *changes = json_object();
    find_changes(r, r->record, wanted, changes);
    find_changes(r, wanted, wanted, changes);
    if (json_object_size(changes)) {
        require_memory(r, json_object_update_recursive(r->record, changes) == 0);
        write_record(r);
        json_object_foreach(changes, scope, changed)
            send_changes_of_scope(r, scope, changed, wanted);
    }
    if (!json_equal(r->record, wanted)) {
        json_decref(r->record);
        r->record = json_deep_copy(wanted);
        write_record(r);
    }
    json_decref(changes);
}

/* This comes first, because the broker has room for only so many scopes. */
static void remove_dropped_scopes(struct run *r, json_t *file)
{
    const char *scope;
    json_t *settings, *kept = json_deep_copy(r->record);
    require_memory(r, kept != NULL);
    json_object_foreach(r->record, scope, settings)
    {
        if (!json_object_get(file, scope))
            (void)json_object_del(kept, scope);
    }
    change_to(r, kept);
    json_decref(kept);
}

/* ---- differences ---- */

/* Goes through the settings of `from`, except for those that `done` has. */
static void log_differences(const struct run *r, json_t *from, const json_t *done,
                            const json_t *file)
{
    const char *scope, *name;
    json_t *settings, *value;
    json_object_foreach(from, scope, settings)
    {
        json_object_foreach(settings, name, value)
        {
            const char *wanted = find_text(file, scope, name);
            const char *actual = find_text(r->actual, scope, name);
            if (r->status || find_setting(done, scope, name) ||
                is_same_value(r, name, wanted, actual))
                continue;
            log_line(wanted ? "warn" : "info",
                     "%s: %s: %s is " SHOWN " on the broker, but " SHOWN
                     " in the file; keeping it. "
                     "To reset it, run `muster %s set --file FILE --replace`",
                     r->section, scope, name, actual ? actual : "none", wanted ? wanted : "none",
                     r->form == &limits_form ? "limit" : "defaults");
        }
    }
}

static int apply(struct cli *cli, const struct scope_form *form, json_t *file, bool has_section)
{
    struct run r = {.cli = cli,
                    .form = form,
                    .section = section_names[form->section],
                    .actual = json_object(),
                    .may_record = true,
                    .status = cli_open(cli)};
    read_record(&r);
    if (has_section && !r.may_record)
        log_line("warn",
                 "%s: without an admin key for all queues, every start and reload sets the whole "
                 "section, and removes nothing",
                 r.section);
    if (has_section || json_object_size(r.record))
        read_actual(&r);
    remove_dropped_scopes(&r, file);
    change_to(&r, file);
    if (has_section) {
        read_actual(&r);
        log_differences(&r, file, NULL, file);
        log_differences(&r, r.actual, file, file);
    }
    json_decref(r.record);
    json_decref(r.actual);
    muster_client_destroy(&cli->client);
    return r.status;
}

int scope_changes_apply(struct cli *cli, const char *path, const struct scope_form *form)
{
    struct scope_file f = {.settings = path ? NULL : json_object()};
    int status = path ? scope_file_read(&f, cli, path, form) : 0;
    status = status ? status : apply(cli, form, f.settings, path != NULL);
    scope_file_fini(&f);
    return status;
}
