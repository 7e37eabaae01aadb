/* defaults.c: parses default options. It uses the parser for the fields of schedules, which have
 * the same syntax. */
#include "client/cli/cluster/defaults.h"

#include <stdio.h>

#include "client/cli/cluster/scope_file.h"
#include "client/schedules/entry.h"

/* ---- one option ---- */

static const enum entry_field fields[JOB_OPTIONS] = {
#define FIELD_KEPT(key)                                 ENTRY_##key
#define FIELD_BOTH(key)                                 ENTRY_##key
#define FIELD_SUBMIT(key)                               ENTRY_FIELDS
#define FIELD_ALONE(key)                                ENTRY_FIELDS
#define JOB_OPTION(key, flag, KIND, member, place, ...) [JOB_OPTION_##key] = FIELD_##place(key),
#include "proto/model/job_options.def"
};

/* Returns how many consecutive fields of a message the option occupies. */
static unsigned count_wire_fields_of_option(const struct job_option_row *row)
{
    return row->kind == JOB_OPTION_IS_BACKOFF ? 4 : 1;
}

static void copy_option_from_schedule(struct msg_defaults_set *to, const struct msg_schedule *from,
                                      const struct job_option_row *row)
{
    bool text = row->kind == JOB_OPTION_IS_META || row->kind == JOB_OPTION_IS_HANDLER;
    size_t bytes = text ? sizeof(struct slice) : sizeof(uint64_t);
    for (unsigned i = 0; i < count_wire_fields_of_option(row); i++) {
        if (!(from->has & row->schedule.bit << i))
            continue;
        memcpy((char *)to + row->defaults.at + i * bytes,
               (const char *)from + row->schedule.at + i * bytes, bytes);
        to->has |= row->defaults.bit << i;
    }
}

int defaults_parse_option(struct msg_defaults_set *to, enum job_option option, const char *text,
                          bool flags, char why[DEFAULTS_WHY_SIZE])
{
    const struct job_option_row *row = &job_option_rows[option];
    struct entry e;
    struct entry_fault fault;
    entry_init(&e, SLICE_EMPTY, flags);
    if (job_option_is_none(option, slice_str(text))) {
        (void)snprintf(why, DEFAULTS_WHY_SIZE,
                       "%s: to remove a default, use `muster defaults unset`",
                       entry_field_name(&e, fields[option]));
        return MUSTER_EINVAL;
    }
    int error = entry_set(&e, fields[option], slice_str(text), &fault);
    if (error)
        (void)snprintf(why, DEFAULTS_WHY_SIZE, "%s", fault.text);
    else
        copy_option_from_schedule(to, &e.schedule, row);
    return error;
}

/* ---- files ---- */

/* Returns the option that a key names. If there is none that can have a default, adds a fault that
 * suggests a similar key, and returns JOB_OPTIONS. */
static enum job_option find_option_or_add_fault(struct scope_file *f, const struct yaml_node *key)
{
    struct nearest near;
    nearest_init(&near, yaml_text(&f->tree, key));
    for (enum job_option i = 0; i < JOB_OPTIONS; i++) {
        if (!job_option_rows[i].defaults.bit)
            continue;
        if (slice_is(yaml_text(&f->tree, key), job_option_rows[i].key))
            return i;
        nearest_offer(&near, job_option_rows[i].key);
    }
    const char *best = nearest_close(&near);
    SCOPE_FAULT(f, key, "\"%.*s\" is not an option that can have a default%s%s%s",
                SCOPE_KEY_FMT(yaml_text(&f->tree, key)), best ? "; did you mean \"" : "",
                best ? best : "", best ? "\"?" : "");
    return JOB_OPTIONS;
}

static void parse_option(struct scope_file *f, const struct yaml_pair *pair,
                         struct msg_defaults_set *to)
{
    char why[DEFAULTS_WHY_SIZE];
    const struct yaml_node *value = pair->value;
    enum job_option option = find_option_or_add_fault(f, pair->key);
    if (option == JOB_OPTIONS)
        return;
    if (value->kind != YAML_TEXT || yaml_is_null(&f->tree, value))
        SCOPE_FAULT(f, value, "%s must be a single value", job_option_rows[option].key);
    else if (defaults_parse_option(to, option, yaml_cstr(&f->tree, value), false, why))
        SCOPE_FAULT(f, value, "%s", why);
}

static struct msg new_message(struct scope scope)
{
    return (struct msg){.type = MSG_DEFAULTS_SET,
                        .defaults_set = {.kind = scope.kind, .queue = scope.queue}};
}

static bool add_setting(struct msg *to, const char *name, const char *text)
{
    char why[DEFAULTS_WHY_SIZE];
    enum job_option option = job_option_find(slice_str(name));
    if (option == JOB_OPTIONS || !job_option_rows[option].defaults.bit)
        return false;
    if (text)
        return defaults_parse_option(&to->defaults_set, option, text, false, why) == 0;
    to->defaults_set.unset |= job_option_rows[option].defaults.bit;
    return true;
}

static void parse_scope_defaults(struct scope_file *f, struct slice kind, struct slice queue,
                                 const struct yaml_node *map)
{
    const struct scope scope = {.kind = kind, .queue = queue};
    struct msg m = new_message(scope);
    struct yaml_pair option = {0};
    while (yaml_next_pair(&f->tree, map, &option))
        parse_option(f, &option, &m.defaults_set);
    scope_file_add_message(f, map, scope, &m);
}

const struct scope_form defaults_form = {
    .section = SECTION_DEFAULTS,
    .example = "kinds: {KIND: {max_attempts: 5}}, queues: {QUEUE: {run_timeout: 5m}}",
    .parse_scope = parse_scope_defaults,
    .applied = APPLIED_DEFAULTS,
    .list_request = MSG_DEFAULTS,
    .new_message = new_message,
    .add_setting = add_setting,
};
