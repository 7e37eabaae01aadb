/* cmd_limits.c: the commands `limit set`, `limit list`, `limit unset` and `groups`. */
#include <stdio.h>

#include "client/cli/cluster/scope_file.h"
#include "client/cli/cluster/totals.h"
#include "client/cli/commands.h"
#include "client/cli/jobs/unknown_queue.h"
#include "client/cli/list_pages.h"
#include "client/cli/term/table.h"
#include "client/lib/brokers_status.h"
#include "client/lib/limits.h"
#include "proto/base/os/clock.h"
#include "proto/base/text/text.h"
#include "proto/json/json.h"

#define ALL_BUT_HOLD                                                                               \
    (MSG_BIT(limit_set, concurrency) | MSG_BIT(limit_set, rate_count) |                            \
     MSG_BIT(limit_set, rate_period_ms) | MSG_BIT(limit_set, burst) |                              \
     MSG_BIT(limit_set, max_waiting))

#define ROW(name, KIND, argument, help, member)                                                    \
    {                                                                                              \
        name, OPTION_##KIND, argument, help, offsetof(struct limit_values, member), 0, 0           \
    }
#define SCOPE_ROWS                                                                                 \
    ROW("queue", NAME, "QUEUE", "the limit for this queue", limit.queue),                          \
        ROW("kind", NAME, "KIND", "the limit for this kind, across all queues", limit.kind),       \
        ROW("each-group", FLAG, NULL, "with --queue: the limit for each group in the queue",       \
            limit.each_group),                                                                     \
        ROW("group", TEXT, "GROUP",                                                                \
            "with --queue: the limit for this group, which overrides --each-group",                \
            limit.group_key)

struct limit_values {
    struct limit_texts limit;
    const char *file;
    bool replace;
};

static const struct option_row set_rows[] = {
    SCOPE_ROWS,
    ROW("concurrency", TEXT, "N", "how many jobs may run concurrently",
        limit.settings[LIMIT_CONCURRENCY]),
    ROW("rate", TEXT, "N/DURATION", "how often jobs may start, such as 5/s or 600/1m",
        limit.settings[LIMIT_RATE]),
    ROW("burst", TEXT, "N", "how many jobs may start in a burst under the rate limit",
        limit.settings[LIMIT_BURST]),
    ROW("max-waiting", TEXT, "N", "with --queue: refuse new jobs while this many are waiting",
        limit.settings[LIMIT_MAX_WAITING]),
    ROW("hold", TEXT, "DURATION", "do not start any jobs for this long; 0s lifts a hold",
        limit.settings[LIMIT_HOLD]),
    ROW("file", TEXT, "FILE", "read the limits from a YAML file; - is standard input", file),
    ROW("replace", FLAG, NULL, "with --file: remove the limits that are not in the file", replace),
    {0},
};

static const struct option_row unset_rows[] = {SCOPE_ROWS, {0}};

/* Sends the request, and appends its answer, a map or an array of maps, to `rows`. Returns the exit
 * status. */
static int ask_and_append_rows(const struct cli *cli, struct ask a, json_t *rows)
{
    muster_reply_t *reply;
    int error = question_ask(cli->client, &a, cli_timeout_ms(cli), &reply), status = 0;
    json_t *body = error ? NULL : msgpack_to_jansson(reply_body(reply));
    if (json_is_array(body) ? json_array_extend(rows, body) : json_array_append(rows, body))
        status = error ? cli_reply_error(cli, error, reply, "") : cli_unreadable(cli);
    if (error && a.whom == ASK_EVERYBODY && brokers_endpoint_at(cli->client, 1))
        cli_remark(cli, "the limit may not have been updated on all brokers; rerun the command");
    json_decref(body);
    muster_reply_destroy(&reply);
    return status;
}

/* ---- output ---- */

/* Adds the values that the table shows instead of `each_group` and `held_until`. */
static void add_group_and_hold_cells(json_t *rows)
{
    size_t i;
    json_t *row;
    json_array_foreach(rows, i, row)
    {
        uint64_t until_ms, now_ms = clock_wall_ms();
        if (json_is_true(json_object_get(row, "each_group")))
            (void)json_object_set_new(row, "group_key", json_string("(each)"));
        if (time_parse(json_text(row, "held_until"), &until_ms) == 0)
            (void)json_object_set_new(
                row, "held_ms",
                json_integer(until_ms > now_ms ? (json_int_t)(until_ms - now_ms) : 0));
    }
}

/* Columns that few limits use are left out unless a row needs them. */
static void print_limit_or_group_rows(const struct cli *cli, struct table_column *columns,
                                      json_t *rows)
{
    static const char *const rare[] = {"burst",   "max_waiting", "own_limits", "held_ms",
                                       "held_by", "owner",       "brokers",    NULL};
    if (cli->json) {
        table_print_json(rows);
        return;
    }
    add_group_and_hold_cells(rows);
    table_drop_unused(columns, rows, rare);
    table_squeeze(cli, columns, rows, "group_key", 12);
    table_print(cli, columns, rows);
}

static void print_limits(const struct cli *cli, json_t *rows)
{
    struct table_column columns[] = {
        {"QUEUE", "queue", TABLE_TEXT},       {"KIND", "kind", TABLE_TEXT},
        {"GROUP", "group_key", TABLE_TEXT},   {"CONCURRENCY", "concurrency", TABLE_NUMBER},
        {"USED", "used", TABLE_NUMBER},       {"RATE", "rate", TABLE_NUMBER},
        {"BURST", "burst", TABLE_NUMBER},     {"MAX WAITING", "max_waiting", TABLE_NUMBER},
        {"HOLD", "held_ms", TABLE_MS},        {"HELD BY", "held_by", TABLE_TEXT},
        {"BROKERS", "brokers", TABLE_NUMBER}, {0},
    };
    print_limit_or_group_rows(cli, columns, rows);
}

/* ---- set, unset and list ---- */

static bool has_same_scope_as_any(const struct msg_limit_set *a, const struct msg *sets,
                                  size_t count)
{
    for (const struct msg *m = sets; m < sets + count; m++)
        if (slice_eq(m->limit_set.queue, a->queue) && slice_eq(m->limit_set.kind, a->kind) &&
            m->limit_set.each_group == a->each_group)
            return true;
    return false;
}

/* Removes the limits that the file does not name. Holds stay: they come from handlers, and end by
 * themselves. */
static int remove_unlisted_limits(const struct cli *cli, const struct msg *sets, size_t count)
{
    json_t *all = json_array(), *removed = json_array();
    int status = ask_and_append_rows(cli, ask_limits(), all);
    for (size_t i = 0; i < json_array_size(all) && !status; i++) {
        const json_t *row = json_array_get(all, i);
        struct msg_limit_set set = {.queue = slice_str(json_text(row, "queue")),
                                    .kind = slice_str(json_text(row, "kind")),
                                    .each_group = json_is_true(json_object_get(row, "each_group")),
                                    .unset = ALL_BUT_HOLD};
        bool limited = json_is_number(json_object_get(row, "concurrency")) ||
                       json_is_number(json_object_get(row, "max_waiting")) ||
                       json_is_string(json_object_get(row, "rate"));
        if (!limited || has_same_scope_as_any(&set, sets, count))
            continue;
        status = ask_and_append_rows(cli, ask_limit_set(&set), removed);
        char label[SCOPE_LABEL_BYTES];
        scope_format((struct scope){set.kind, set.queue, set.each_group}, label);
        if (!status)
            cli_remark(cli, "removed the limit for %s, which is not in the file", label);
    }
    json_decref(removed);
    json_decref(all);
    return status;
}

/* A limit may be set before its queue has any job, so a missing queue gets a warning only if the
 * name looks mistyped. */
static void warn_if_queue_mistyped(const struct cli *cli, struct slice queue)
{
    char name[NAME_MAX_BYTES + 1], meant[QUEUE_MEANT_BYTES];
    (void)snprintf(name, sizeof name, "%.*s", SLICE_FMT(queue));
    if (queue_is_missing(cli, name, meant) && *meant)
        cli_remark(cli, "queue %s does not exist yet%s", name, meant);
}

static int set_and_print_limits(struct cli *cli, const struct msg *sets, size_t count, bool replace)
{
    bool at_each_broker = false;
    int status = cli_open(cli);
    json_t *rows = json_array();
    if (!status && replace)
        status = remove_unlisted_limits(cli, sets, count);
    for (size_t i = 0; i < count && !status; i++) {
        struct msg_limit_set set = sets[i].limit_set;
        if (replace)
            set.unset = ALL_BUT_HOLD & ~set.has;
        status = ask_and_append_rows(cli, ask_limit_set(&set), rows);
        if (!status && set.queue.len)
            warn_if_queue_mistyped(cli, set.queue);
        if (!set.group_key.len && !set.each_group && (set.has & ALL_BUT_HOLD))
            at_each_broker = true;
    }
    if (!status)
        print_limits(cli, rows);
    if (!status && at_each_broker && brokers_endpoint_at(cli->client, 1))
        cli_remark(cli, "each broker enforces queue and kind limits separately, so the combined "
                        "total can exceed the limit");
    json_decref(rows);
    return status;
}

static int set_limit_from_flags(struct cli *cli, const char *command,
                                const struct limit_texts *limit)
{
    struct msg set;
    char why[LIMIT_WHY_SIZE];
    return limit_parse(limit, true, &set.limit_set, why)
               ? cli_usage(cli, command, "%s", why)
               : set_and_print_limits(cli, &set, 1, false);
}

static int run_set(struct cli *cli, const void *values, char **args, int count)
{
    const struct limit_values *v = values;
    const struct limit_texts *l = &v->limit;
    bool single = l->queue || l->kind || l->group_key || l->each_group;
    (void)args;
    (void)count;
    for (enum limit_setting i = 0; i < LIMIT_SETTINGS; i++)
        single = single || l->settings[i];
    if (v->file && single)
        return cli_usage(cli, "limit set", "--file can be combined only with --replace");
    if (v->replace && !v->file)
        return cli_usage(cli, "limit set", "--replace needs --file");
    return v->file ? scope_file_read_and_send(cli, v->file, &limits_form, v->replace,
                                              set_and_print_limits)
                   : set_limit_from_flags(cli, "limit set", l);
}

static int run_unset(struct cli *cli, const void *values, char **args, int count)
{
    struct limit_texts l = ((const struct limit_values *)values)->limit;
    (void)args;
    (void)count;
    for (enum limit_setting i = 0; i < LIMIT_SETTINGS; i++)
        l.settings[i] = "none";
    return set_limit_from_flags(cli, "limit unset", &l);
}

static int run_list(struct cli *cli, const void *values, char **args, int count)
{
    static const struct totals totals_of_limits = {{
        [TOTAL_IDENTITY] =
            "queue, kind, group_key, each_group, concurrency, rate, burst, max_waiting, held_by",
        [TOTAL_SUM] = "used",
        [TOTAL_HIGHEST] = "held_until",
    }};
    (void)values;
    (void)args;
    (void)count;
    json_t *rows = json_array();
    int status = cli_open(cli);
    status = status ? status : ask_and_append_rows(cli, ask_limits(), rows);
    if (!status && !cli->json)
        totals_merge_broker_rows(cli, rows, &totals_of_limits);
    if (!status) {
        print_limits(cli, rows);
        cli_note(cli, "%sfor individual groups, see `muster groups QUEUE --limited`",
                 json_array_size(rows) ? "" : "no limits; ");
    }
    json_decref(rows);
    return status;
}

/* ---- groups ---- */

struct groups_values {
    const char *group_key, *after;
    bool limited;
    struct option_number limit;
};

static const struct option_row groups_rows[] = {
    {"group", OPTION_TEXT, "GROUP", "only this group", offsetof(struct groups_values, group_key), 0,
     0},
    {"limited", OPTION_FLAG, NULL, "only groups that have their own limits or a hold",
     offsetof(struct groups_values, limited), 0, 0},
    {"limit", OPTION_COUNT, "N", "maximum number of groups to list (100)",
     offsetof(struct groups_values, limit), 1, 100000},
    {"after", OPTION_TEXT, "GROUP", "only names after this one",
     offsetof(struct groups_values, after), 0, 0},
    {0},
};

static int fetch_group_page(const struct cli *cli, const void *filter, const char *after,
                            uint32_t limit, muster_reply_t **ret_reply)
{
    struct muster_group_filter page = *(const struct muster_group_filter *)filter;
    page.after = after;
    page.limit = limit;
    return muster_groups(cli->client, &page, cli_timeout_ms(cli), ret_reply);
}

static int run_list_groups(struct cli *cli, const void *values, char **args, int count)
{
    struct table_column columns[] = {
        {"GROUP", "group_key", TABLE_TEXT},      {"ACTIVE", "active", TABLE_NUMBER},
        {"BLOCKED", "blocked", TABLE_NUMBER},    {"CONCURRENCY", "concurrency", TABLE_NUMBER},
        {"RATE", "rate", TABLE_NUMBER},          {"BURST", "burst", TABLE_NUMBER},
        {"EXCEPTION", "own_limits", TABLE_TEXT}, {"HOLD", "held_ms", TABLE_MS},
        {"OWNER", "owner", TABLE_TEXT},          {0},
    };
    const struct groups_values *v = values;
    const struct muster_group_filter filter = {
        .queue = args[0], .group_key = v->group_key, .limited = v->limited};
    struct list_pages list = {
        .fetch = fetch_group_page, .filter = &filter, .after = v->after, .limit = v->limit};
    (void)count;
    if (!name_valid(slice_str(args[0])))
        return cli_usage(cli, "groups", "invalid queue name \"%s\"", args[0]);
    if (v->group_key && group_key_why_invalid(v->group_key))
        return cli_usage(cli, "groups", "--group: %s", group_key_why_invalid(v->group_key));
    if (v->after && *v->after && group_key_why_invalid(v->after))
        return cli_usage(cli, "groups", "--after: %s", group_key_why_invalid(v->after));
    int status = cli_open(cli);
    json_t *rows = json_array();
    status = status ? status : list_pages_read(cli, &list, rows);
    if (!status)
        print_limit_or_group_rows(cli, columns, rows);
    if (!status && list.more)
        list_pages_print_more_hint(cli, &list, "group");
    else if (!status && !json_array_size(rows) && cli->terminal &&
             !queue_report_if_missing(cli, args[0]))
        cli_note(cli, "no groups found; a group is listed only while it has waiting or running "
                      "jobs, has its own limits, or is on hold");
    json_decref(rows);
    return status;
}

const struct cli_command cmd_limit_set = {
    .rows = set_rows,
    .values_size = sizeof(struct limit_values),
    .run = run_set,
    .details = "A limit applies across all workers, even to jobs that are already waiting. A\n"
               "rate limit counts job starts, including retries, and spaces them evenly. Settings\n"
               "that you omit are left unchanged. To remove a setting, set it to none. Example\n"
               "file:\n\n"
               "  queues:\n"
               "    mail: {concurrency: 20, rate: 600/1m, max_waiting: 100000}\n"
               "    sync: {each_group: {concurrency: 2}}\n"
               "  kinds:\n"
               "    crm.call: {rate: 5/s}",
};
const struct cli_command cmd_limit_list = {
    .run = run_list,
    .of_all = true,
    .details = "USED is the number of jobs that currently count against the concurrency limit.\n"
               "HOLD is the time left on a hold. To see the limits for individual groups, use\n"
               "muster groups QUEUE --limited.",
};
const struct cli_command cmd_limit_unset = {
    .rows = unset_rows,
    .values_size = sizeof(struct limit_values),
    .run = run_unset,
    .details = "Also lifts the limit's hold. A queue's limit, its --each-group limit and the\n"
               "limits for individual groups are separate. To remove a single setting, use a\n"
               "command such as muster limit set ... --rate none.",
};
const struct cli_command cmd_groups = {
    .rows = groups_rows,
    .values_size = sizeof(struct groups_values),
    .min_args = 1,
    .max_args = 1,
    .run = run_list_groups,
    .details =
        "ACTIVE jobs are ready or running. BLOCKED jobs are waiting for their turn in the group.\n"
        "EXCEPTION shows whether the group has its own limits. HOLD is the time left on a hold.\n"
        "OWNER is the ordered job that the others are waiting for.",
};
