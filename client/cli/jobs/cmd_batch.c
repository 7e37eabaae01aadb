/* cmd_batch.c: the commands `batch show`, `batch list` and `batch results`. */
#include <string.h>

#include "client/cli/commands.h"
#include "client/cli/jobs/job_batch_wait.h"
#include "client/cli/list_pages.h"
#include "client/cli/term/table.h"
#include "client/lib/reply_fields.h"
#include "proto/base/limits.h"
#include "proto/base/os/clock.h"
#include "proto/base/text/text.h"
#include "proto/json/json.h"
#include "proto/model/job_batch_state.h"

static int check_name_and_connect(struct cli *cli, const char *command, const char *name)
{
    if (!name_valid(slice_str(name)))
        return cli_usage(cli, command, "invalid batch name \"%s\": use " NAME_RULE, name);
    return cli_open(cli);
}

/* Adds the key "age": the time since the batch was created, by this machine's clock. */
static void add_age(json_t *batch)
{
    char age[32];
    uint64_t created_ms, now_ms = clock_wall_ms();
    if (time_parse(json_text(batch, "created_at"), &created_ms))
        return;
    table_duration(age, sizeof age, now_ms > created_ms ? (double)(now_ms - created_ms) : 0);
    (void)json_object_set_new(batch, "age", json_string(age));
}

/* ---- show ---- */

static void print_batch(const struct cli *cli, json_t *batch)
{
    static const char *const keys[] = {
        "name",    "queue",  "state",      "cancelled", "members", "completed",
        "pending", "parked", "lost",       "waiters",   "results", "results_dropped",
        "after",   "age",    "created_at", "sealed_at", "ended_at"};
    static const struct table_column columns[] = {{"HELD UP BY", "id", TABLE_TEXT},
                                                  {"KIND", "kind", TABLE_TEXT},
                                                  {"QUEUE", "queue", TABLE_TEXT},
                                                  {"STATE", "state", TABLE_TEXT},
                                                  {0}};
    const json_t *holders = json_object_get(batch, "held_by");
    add_age(batch);
    for (size_t i = 0; i < sizeof keys / sizeof keys[0]; i++) {
        const json_t *value = json_object_get(batch, keys[i]);
        if (!json_is_false(value) && !(json_is_integer(value) && !json_integer_value(value)))
            table_print_field(cli, TABLE_FIELD_WIDTH, keys[i], value);
    }
    if (json_array_size(holders))
        (void)putchar('\n');
    table_print(cli, columns, holders);
}

static int run_show(struct cli *cli, const void *values, char **args, int count)
{
    json_t *batch = NULL;
    (void)values;
    (void)count;
    int status = check_name_and_connect(cli, "batch show", args[0]);
    status = status ? status : job_batch_fetch(cli, args[0], &batch);
    if (!status && cli->json)
        table_print_json(batch);
    else if (!status)
        print_batch(cli, batch);
    json_decref(batch);
    return status;
}

/* ---- list ---- */

struct list_values {
    const char *state, *after;
    struct option_number limit;
};

static const struct option_row list_rows[] = {
    {"state", OPTION_TEXT, "STATE", "open, running, parked, failed or completed",
     offsetof(struct list_values, state), 0, 0},
    {"limit", OPTION_COUNT, "N", "maximum number of batches to list (100)",
     offsetof(struct list_values, limit), 1, 100000},
    {"after", OPTION_NAME, "BATCH", "only names after this one",
     offsetof(struct list_values, after), 0, 0},
    {0},
};

static int fetch_batch_page(const struct cli *cli, const void *filter, const char *after,
                            uint32_t limit, muster_reply_t **ret_reply)
{
    struct muster_batch_filter page = *(const struct muster_batch_filter *)filter;
    page.after = after;
    page.limit = limit;
    return muster_batches(cli->client, &page, cli_timeout_ms(cli), ret_reply);
}

static void print_list(const struct cli *cli, json_t *rows)
{
    static const struct table_column columns[] = {
        {"BATCH", "name", TABLE_TEXT},        {"STATE", "state", TABLE_TEXT},
        {"MEMBERS", "members", TABLE_NUMBER}, {"COMPLETED", "completed", TABLE_NUMBER},
        {"PENDING", "pending", TABLE_NUMBER}, {"PARKED", "parked", TABLE_NUMBER},
        {"LOST", "lost", TABLE_NUMBER},       {"WAITERS", "waiters", TABLE_NUMBER},
        {"AGE", "age", TABLE_NUMBER},         {0},
    };
    for (size_t i = 0; i < json_array_size(rows); i++)
        add_age(json_array_get(rows, i));
    table_print(cli, columns, rows);
    if (!json_array_size(rows))
        cli_note(cli, "no batches");
}

static int run_list(struct cli *cli, const void *values, char **args, int count)
{
    const struct list_values *v = values;
    char pattern[NAME_MAX_BYTES + 2];
    const struct muster_batch_filter filter = {.name = pattern, .state = v->state};
    struct list_pages list = {
        .fetch = fetch_batch_page, .filter = &filter, .after = v->after, .limit = v->limit};
    struct slice prefix = slice_str(count ? args[0] : "");
    if (prefix.len && prefix.data[prefix.len - 1] == '*')
        prefix.len--;
    if (prefix.len && !name_valid(prefix))
        return cli_usage(cli, "batch list", "invalid batch name prefix \"%s\": use " NAME_RULE,
                         args[0]);
    if (v->state && job_batch_state_parse(slice_str(v->state)) == JOB_BATCH_STATE_COUNT)
        return cli_usage(cli, "batch list", "--state must be %s, not \"%s\"", list_rows[0].help,
                         v->state);
    (void)snprintf(pattern, sizeof pattern, "%.*s*", SLICE_FMT(prefix));
    int status = cli_open(cli);
    json_t *rows = json_array();
    status = status ? status : list_pages_read(cli, &list, rows);
    if (!status && cli->json)
        table_print_json(rows);
    else if (!status)
        print_list(cli, rows);
    if (!status && list.more)
        list_pages_print_more_hint(cli, &list, "batch");
    json_decref(rows);
    return status;
}

/* ---- results ---- */

struct results_values {
    bool raw;
};

static const struct option_row results_rows[] = {
    {"raw", OPTION_FLAG, NULL, "print only the results, and text without quotes or escapes",
     offsetof(struct results_values, raw), 0, 0},
    {0},
};

struct results_out {
    const struct cli *cli;
    bool raw, found;
    int status; /* for the first result that was cut */
};

static int print_result(void *user, struct slice entry)
{
    struct results_out *out = user;
    if (out->raw)
        cli_print_raw_result(out->cli, field_value(entry, "result"));
    else
        cli_print_json(entry);
    out->found = true;
    if (!out->status)
        out->status = cli_check_result(out->cli, field_job_id(entry), field_value(entry, "result"));
    return 0;
}

static int run_results(struct cli *cli, const void *values, char **args, int count)
{
    const struct results_values *v = values;
    struct results_out out = {.cli = cli, .raw = v->raw};
    (void)count;
    if (v->raw && cli->json)
        return cli_usage(cli, "batch results", "--raw cannot be combined with --json");
    int status = check_name_and_connect(cli, "batch results", args[0]);
    status = status ? status : job_batch_fetch_results(cli, args[0], print_result, &out);
    if (!status && !out.found)
        cli_note(cli, "no results; a result is kept only when a member submitted with "
                      "--keep-result completes");
    return status ? status : out.status;
}

const struct cli_command cmd_batch_show = {
    .min_args = 1,
    .max_args = 1,
    .run = run_show,
    .details =
        "Pending members are waiting or running. Lost members were cancelled, expired or\n"
        "deleted. Waiters are callbacks: jobs that wait for the batch. The output ends with\n"
        "up to ten members that are holding up the batch.",
};
const struct cli_command cmd_batch_list = {
    .rows = list_rows,
    .values_size = sizeof(struct list_values),
    .max_args = 1,
    .run = run_list,
    .details = "A batch is open until a job waits for it, and is kept for 24 hours after its last\n"
               "job finishes. To list its members, use muster list --batch BATCH.",
};
const struct cli_command cmd_batch_results = {
    .rows = results_rows,
    .values_size = sizeof(struct results_values),
    .min_args = 1,
    .max_args = 1,
    .run = run_results,
    .details =
        "Prints a line of JSON with id, queue and result for each completed member that was\n"
        "submitted with --keep-result, in ascending order of ID.",
};
