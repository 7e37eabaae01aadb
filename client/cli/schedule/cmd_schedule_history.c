/* cmd_schedule_history.c: schedule history: what became of a schedule's nominal times. */
#include <inttypes.h>

#include "client/cli/commands.h"
#include "client/cli/schedule/ledger_page.h"
#include "client/cli/schedule/schedule_view.h"
#include "client/cli/term/table.h"

#define LIMIT_DEFAULT 100
#define LIMIT_MAX     10000000

struct history_values {
    struct option_number from, limit;
};

static const struct option_row rows[] = {
    {"from", OPTION_TIME, "TIME", "omit runs before this time",
     offsetof(struct history_values, from), 0, 0},
    {"limit", OPTION_COUNT, "N", "maximum number of lines to show (100)",
     offsetof(struct history_values, limit), 1, LIMIT_MAX},
    {0},
};

/* ---- one row ---- */

/* A row about several times has no job, but says how many there are. */
static json_t *job_cell(struct slice row)
{
    uint64_t count = field_number(row, "count"), first = field_number(row, "first");
    if (!count)
        return schedule_field_json(row, "job");
    json_t *from = schedule_seconds(first);
    json_t *cell = first ? json_sprintf("%" PRIu64 " from %s", count, json_string_value(from))
                         : json_sprintf("%" PRIu64 " times", count);
    json_decref(from);
    return cell;
}

static json_t *table_row(struct slice row)
{
    return json_pack("{s:o, s:o, s:o, s:o?, s:o, s:o}", "time",
                     schedule_seconds(field_number(row, "nominal")), "verdict",
                     schedule_field_json(row, "verdict"), "reason",
                     schedule_field_json(row, "reason"), "job", job_cell(row), "state",
                     schedule_field_json(row, "job_state"), "judged",
                     schedule_seconds(field_number(row, "judged")));
}

/* ---- all ---- */

struct history {
    const struct cli *cli;
    struct ledger_question question;
    json_t *table;
};

/* Adds a row to the table, or prints it as JSON. */
static int take(void *history, struct slice row)
{
    const struct history *h = history;
    if (h->cli->json)
        table_print_entry(schedule_ledger_row_json(row), h->question.taken);
    else if (json_array_append_new(h->table, table_row(row)))
        return cli_error(h->cli, MUSTER_ENOMEM, "out of memory");
    return 0;
}

static void print_table(const struct cli *cli, const json_t *table, const char *name)
{
    static const struct table_column wide[] = {{"NOMINAL", "time", TABLE_TEXT},
                                               {"VERDICT", "verdict", TABLE_TEXT},
                                               {"REASON", "reason", TABLE_TEXT},
                                               {"JOB", "job", TABLE_TEXT},
                                               {"JUDGED", "judged", TABLE_TEXT},
                                               {"STATE", "state", TABLE_TEXT},
                                               {0}};
    static const struct table_column narrow[] = {
        {"NOMINAL", "time", TABLE_TEXT},  {"VERDICT", "verdict", TABLE_TEXT},
        {"REASON", "reason", TABLE_TEXT}, {"JOB", "job", TABLE_TEXT},
        {"STATE", "state", TABLE_TEXT},   {0}};
    static const struct table_column *const layouts[] = {wide, narrow};
    table_print(cli, table_fit(cli, layouts, 2, table), table);
    if (json_array_size(table) == 0)
        cli_note(cli, "no history for %s in that period", name);
}

static int run(struct cli *cli, const void *values, char **args, int count)
{
    const struct history_values *v = values;
    struct history h = {.cli = cli,
                        .question = {.name = args[0],
                                     .from_ms = v->from.given ? v->from.value : 0,
                                     .limit = v->limit.given ? v->limit.value : LIMIT_DEFAULT}};
    int status = schedules_check_names(cli, "schedule history", args, count);
    status = status ? status : cli_open(cli);
    if (status)
        return status;
    h.table = json_array();
    status = ledger_read(cli, &h.question, take, &h);
    uint64_t told = h.question.taken;
    if (cli->json && (!status || told))
        printf("%s]\n", told ? "" : "[");
    else if (!cli->json && (!status || told))
        print_table(cli, h.table, args[0]);
    json_decref(h.table);
    return status;
}

const struct cli_command cmd_schedule_history = {
    .rows = rows,
    .values_size = sizeof(struct history_values),
    .min_args = 1,
    .max_args = 1,
    .run = run,
    .details =
        "Lists the newest runs first. JOB is the run's job or, for a skipped run, the job\n"
        "that it would have overlapped. A line that summarizes several runs shows their\n"
        "count and the earliest time. The history covers the schedule's catch_up_window plus\n"
        "one day. For manual runs, the reason is trigger. STATE is the job's state, or\n"
        "failing, paused or no_worker.",
};
