/* cmd_limits.c: limit set, list and unset, and groups. */
#include <stdio.h>

#include "client/cli/cluster/scope_file.h"
#include "client/cli/commands.h"
#include "client/cli/jobs/unknown_queue.h"
#include "client/cli/term/table.h"
#include "client/lib/brokers_status.h"
#include "client/lib/limits.h"
#include "client/lib/reply_fields.h"
#include "proto/base/compare.h"
#include "proto/base/os/clock.h"
#include "proto/base/text/text.h"
#include "proto/json/json.h"

#define SCOPE_BYTES 160
#define ALL_BUT_HOLD                                                                               \
    (MSG_BIT(limit_set, concurrency) | MSG_BIT(limit_set, rate_count) |                            \
     MSG_BIT(limit_set, rate_period_ms) | MSG_BIT(limit_set, burst))

#define ROW(name, KIND, argument, help, member)                                                    \
    {                                                                                              \
        name, OPTION_##KIND, argument, help, offsetof(struct limit_values, member), 0, 0           \
    }
#define SCOPE_ROWS                                                                                 \
    ROW("queue", NAME, "QUEUE", "the limit of this queue", limit.queue),                           \
        ROW("kind", NAME, "KIND", "the limit of this kind, in all queues together", limit.kind),   \
        ROW("each-group", FLAG, NULL, "with --queue: the limit of each of its groups",             \
            limit.each_group),                                                                     \
        ROW("group", TEXT, "GROUP", "with --queue: the limit of this group, as an exception",      \
            limit.group_key)

struct limit_values {
    struct muster_limit limit;
    const char *file;
    bool replace;
};

static const struct option_row set_rows[] = {
    SCOPE_ROWS,
    ROW("concurrency", TEXT, "N", "how many jobs may run at once", limit.concurrency),
    ROW("rate", TEXT, "N/DURATION", "how many jobs may start: 5/s, 600/1m", limit.rate),
    ROW("burst", TEXT, "N", "how many starts the rate allows at once", limit.burst),
    ROW("hold", TEXT, "DURATION", "start nothing for this long; 0s lifts a hold", limit.hold),
    ROW("file", TEXT, "FILE", "all limits in a YAML file; - is standard input", file),
    ROW("replace", FLAG, NULL, "with --file: remove the limits that are not in the file", replace),
    {0},
};

static const struct option_row unset_rows[] = {SCOPE_ROWS, {0}};

/* ---- output ---- */

/* Adds what people see instead of `each_group` and `held_until`. */
static void add_texts(json_t *rows)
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

static void print_limits(const struct cli *cli, json_t *rows)
{
    struct table_column columns[] = {
        {"QUEUE", "queue", TABLE_TEXT},     {"KIND", "kind", TABLE_TEXT},
        {"GROUP", "group_key", TABLE_TEXT}, {"CONCURRENCY", "concurrency", TABLE_NUMBER},
        {"USED", "used", TABLE_NUMBER},     {"RATE", "rate", TABLE_NUMBER},
        {"BURST", "burst", TABLE_NUMBER},   {"HOLD", "held_ms", TABLE_MS},
        {"HELD BY", "held_by", TABLE_TEXT}, {0},
    };
    if (cli->json) {
        table_print_json(rows);
        return;
    }
    add_texts(rows);
    table_drop_unused(columns, rows, (const char *[]){"burst", "held_ms", "held_by", NULL});
    table_squeeze(cli, columns, rows, "group_key", 12);
    table_print(cli, columns, rows);
}

/* ---- set and unset ---- */

/* Adds the limit, as it is afterwards, to `rows`, unless that is NULL. */
static int change(const struct cli *cli, const struct msg_limit_set *set, json_t *rows)
{
    muster_reply_t *reply;
    struct ask a = ask_limit_set(set);
    int error = question_ask(cli->client, &a, cli_timeout_ms(cli), &reply);
    int status = error ? cli_reply_error(cli, error, reply, "") : 0;
    if (error && a.whom == ASK_EVERYBODY && brokers_at(cli->client, 1))
        cli_remark(cli, "the limit may have changed at some brokers; repeat the command");
    if (!error && rows)
        (void)json_array_append_new(rows, msgpack_to_jansson(reply_body(reply)));
    muster_reply_destroy(&reply);
    return status;
}

/* Adds "queue mail" or the like to `seen`, and returns whether it is new. */
static bool note_scope(json_t *seen, const struct msg_limit_set *set, char ret[SCOPE_BYTES])
{
    (void)snprintf(ret, SCOPE_BYTES, "%s%s %.*s", set->each_group ? "each group of " : "",
                   set->kind.len ? "kind" : "queue",
                   SLICE_FMT(set->kind.len ? set->kind : set->queue));
    return !json_object_get(seen, ret) && json_object_set_new(seen, ret, json_true()) == 0;
}

/* Holds stay: they come from handlers, and end by themselves. */
static int remove_others(const struct cli *cli, const struct msg *sets, size_t count)
{
    char scope[SCOPE_BYTES];
    muster_reply_t *all;
    json_t *seen = json_object();
    for (size_t i = 0; i < count; i++)
        (void)note_scope(seen, &sets[i].limit_set, scope);
    int error = muster_limits(cli->client, cli_timeout_ms(cli), &all);
    int status = error ? cli_reply_error(cli, error, all, "") : 0;
    struct field_list list = field_list_of(all);
    for (struct slice entry; !status && field_list_next(&list, &entry);) {
        struct msg_limit_set set = {.queue = field_text(entry, "queue"),
                                    .kind = field_text(entry, "kind"),
                                    .each_group = field_bool(entry, "each_group", false),
                                    .unset = ALL_BUT_HOLD};
        bool limited =
            field_token(entry, "concurrency").kind != WIRE_NIL || field_text(entry, "rate").len;
        if (limited && note_scope(seen, &set, scope) && !(status = change(cli, &set, NULL)))
            cli_remark(cli, "removed the limit of %s, which is not in the file", scope);
    }
    muster_reply_destroy(&all);
    json_decref(seen);
    return status;
}

/* A limit may come before its queue's first job, so only a likely typing error is worth a word. */
static void tell_similar(const struct cli *cli, struct slice queue)
{
    char name[SCOPE_BYTES], meant[QUEUE_MEANT_BYTES];
    (void)snprintf(name, sizeof name, "%.*s", SLICE_FMT(queue));
    if (queue_is_missing(cli, name, meant) && *meant)
        cli_remark(cli, "there is no queue %s yet%s", name, meant);
}

static int change_all(struct cli *cli, struct msg *sets, size_t count, bool replace)
{
    bool at_each_broker = false;
    int status = cli_open(cli);
    if (status)
        return status;
    json_t *rows = json_array();
    status = replace ? remove_others(cli, sets, count) : 0;
    for (size_t i = 0; i < count && !status; i++) {
        struct msg_limit_set *set = &sets[i].limit_set;
        if (replace)
            set->unset = ALL_BUT_HOLD & ~set->has;
        status = change(cli, set, rows);
        if (!status && set->queue.len)
            tell_similar(cli, set->queue);
        at_each_broker |= !set->group_key.len && !set->each_group && set->has & ALL_BUT_HOLD;
    }
    if (!status)
        print_limits(cli, rows);
    if (!status && at_each_broker && brokers_at(cli->client, 1))
        cli_remark(cli, "each broker applies the limit of a queue or kind to its own jobs, so "
                        "together they allow more");
    json_decref(rows);
    return status;
}

static int set_file(struct cli *cli, const char *name, bool replace)
{
    struct scope_file file;
    int status = scope_file_read(&file, cli, name, &limits_form, replace);
    status = status ? status : change_all(cli, file.messages, file.count, replace);
    scope_file_fini(&file);
    return status;
}

static int change_one(struct cli *cli, const char *command, const struct muster_limit *limit)
{
    struct msg set;
    char why[LIMIT_WHY_SIZE];
    return limit_read(limit, true, &set.limit_set, why) ? cli_usage(cli, command, "%s", why)
                                                        : change_all(cli, &set, 1, false);
}

static int run_set(struct cli *cli, const void *values, char **args, int count)
{
    const struct limit_values *v = values;
    const struct muster_limit *l = &v->limit;
    (void)args;
    (void)count;
    if (v->file && (l->queue || l->kind || l->group_key || l->each_group || l->concurrency ||
                    l->rate || l->burst || l->hold))
        return cli_usage(cli, "limit set", "--file can be combined only with --replace");
    if (v->replace && !v->file)
        return cli_usage(cli, "limit set", "--replace needs --file");
    return v->file ? set_file(cli, v->file, v->replace) : change_one(cli, "limit set", l);
}

static int run_unset(struct cli *cli, const void *values, char **args, int count)
{
    struct muster_limit l = ((const struct limit_values *)values)->limit;
    (void)args;
    (void)count;
    l.concurrency = l.rate = l.hold = "none";
    return change_one(cli, "limit unset", &l);
}

/* ---- list ---- */

static int run_list(struct cli *cli, const void *values, char **args, int count)
{
    muster_reply_t *reply;
    (void)values;
    (void)args;
    (void)count;
    int status = cli_open(cli);
    if (status)
        return status;
    int error = muster_limits(cli->client, cli_timeout_ms(cli), &reply);
    json_t *rows = error ? NULL : msgpack_to_jansson(reply_body(reply));
    if (rows) {
        print_limits(cli, rows);
        cli_note(cli, "%sfor single groups, see muster groups QUEUE --limited",
                 json_array_size(rows) ? "" : "no limits; ");
    } else {
        status = error ? cli_reply_error(cli, error, reply, "") : cli_unreadable(cli);
    }
    json_decref(rows);
    muster_reply_destroy(&reply);
    return status;
}

/* ---- groups ---- */

struct groups_values {
    struct muster_group_filter filter;
    struct option_number limit;
};

static const struct option_row groups_rows[] = {
    {"group", OPTION_TEXT, "GROUP", "only this group",
     offsetof(struct groups_values, filter.group_key), 0, 0},
    {"limited", OPTION_FLAG, NULL, "only groups with limits of their own, or a hold",
     offsetof(struct groups_values, filter.limited), 0, 0},
    {"limit", OPTION_COUNT, "N", "maximum number of groups (100)",
     offsetof(struct groups_values, limit), 1, 100000},
    {"after", OPTION_TEXT, "GROUP", "only names after this one",
     offsetof(struct groups_values, filter.after), 0, 0},
    {0},
};

static void print_groups(const struct cli *cli, json_t *rows)
{
    struct table_column columns[] = {
        {"GROUP", "group_key", TABLE_TEXT},      {"ACTIVE", "active", TABLE_NUMBER},
        {"BLOCKED", "blocked", TABLE_NUMBER},    {"CONCURRENCY", "concurrency", TABLE_NUMBER},
        {"RATE", "rate", TABLE_NUMBER},          {"BURST", "burst", TABLE_NUMBER},
        {"EXCEPTION", "own_limits", TABLE_TEXT}, {"HOLD", "held_ms", TABLE_MS},
        {"OWNER", "owner", TABLE_TEXT},          {0},
    };
    add_texts(rows);
    table_drop_unused(columns, rows,
                      (const char *[]){"burst", "own_limits", "held_ms", "owner", NULL});
    table_squeeze(cli, columns, rows, "group_key", 12);
    table_print(cli, columns, rows);
}

/* A page may be empty although there are more. */
static int read_groups(const struct cli *cli, struct muster_group_filter filter, uint64_t limit,
                       json_t *rows, bool *ret_more)
{
    muster_reply_t *before = NULL, *reply;
    int status = 0;
    for (*ret_more = true; *ret_more && !status && json_array_size(rows) < limit; before = reply) {
        filter.limit = (uint32_t)min_u64(limit - json_array_size(rows), LIST_MAX);
        int error = muster_groups(cli->client, &filter, cli_timeout_ms(cli), &reply);
        json_t *page = error ? NULL : msgpack_to_jansson(reply_body(reply));
        if (json_array_extend(rows, page))
            status = error ? cli_reply_error(cli, error, reply, "") : cli_unreadable(cli);
        json_decref(page);
        *ret_more = muster_reply_more(reply, NULL);
        filter.after = muster_reply_after_name(reply);
        muster_reply_destroy(&before);
    }
    muster_reply_destroy(&before);
    return status;
}

static int run_groups(struct cli *cli, const void *values, char **args, int count)
{
    const struct groups_values *v = values;
    struct muster_group_filter filter = v->filter;
    const char *fault;
    bool more;
    (void)count;
    filter.queue = args[0];
    if (!name_valid(slice_str(filter.queue)))
        return cli_usage(cli, "groups", "invalid queue name \"%s\"", filter.queue);
    if (filter.group_key && (fault = group_key_fault(filter.group_key)))
        return cli_usage(cli, "groups", "--group: %s", fault);
    if (filter.after && *filter.after && (fault = group_key_fault(filter.after)))
        return cli_usage(cli, "groups", "--after: %s", fault);
    int status = cli_open(cli);
    if (status)
        return status;
    json_t *rows = json_array();
    status = read_groups(cli, filter, v->limit.given ? v->limit.value : LIST_DEFAULT, rows, &more);
    if (!status && cli->json)
        table_print_json(rows);
    else if (!status)
        print_groups(cli, rows);
    if (!status && more)
        (v->limit.given ? cli_note : cli_remark)(
            cli, "there are more; use a higher --limit, or --after with the last group");
    else if (!status && !json_array_size(rows) && cli->terminal &&
             !queue_tell_missing(cli, filter.queue))
        cli_note(cli, "no groups; a group is listed while it has waiting or running jobs, limits "
                      "of its own, or a hold");
    json_decref(rows);
    return status;
}

const struct cli_command cmd_limit_set = {
    .rows = set_rows,
    .values_size = sizeof(struct limit_values),
    .run = run_set,
    .details =
        "A limit counts the jobs of all workers, and also applies to jobs that already wait.\n"
        "A rate counts starts, including retries, and spaces them evenly. Settings that you\n"
        "leave out stay as they are, and the value none removes one. A file:\n"
        "\n"
        "  queues:\n"
        "    mail: {concurrency: 20, rate: 600/1m}\n"
        "    sync: {each_group: {concurrency: 2}}\n"
        "  kinds:\n"
        "    crm.call: {rate: 5/s}",
};
const struct cli_command cmd_limit_list = {
    .run = run_list,
    .of_all = true,
    .details = "USED is how many jobs count against the concurrency now. HOLD is how long nothing\n"
               "starts. For single groups, see muster groups QUEUE --limited.",
};
const struct cli_command cmd_limit_unset = {
    .rows = unset_rows,
    .values_size = sizeof(struct limit_values),
    .run = run_unset,
    .details = "Also lifts its hold. The limits of a queue, of each of its groups and of single\n"
               "groups are separate. To remove one setting: muster limit set ... --rate none.",
};
const struct cli_command cmd_groups = {
    .rows = groups_rows,
    .values_size = sizeof(struct groups_values),
    .min_args = 1,
    .max_args = 1,
    .run = run_groups,
    .details =
        "ACTIVE jobs are ready or running; BLOCKED ones wait in the group's line. EXCEPTION says\n"
        "whether the group has limits of its own. HOLD is how long nothing starts. OWNER is the\n"
        "ordered job that the others wait for.",
};
