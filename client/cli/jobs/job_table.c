/* job_table.c: the columns of a list of jobs, and what gives way on a narrow terminal. */
#include "client/cli/jobs/job_table.h"

#include <inttypes.h>
#include <string.h>

#include "client/cli/jobs/args_cell.h"
#include "client/cli/term/job_progress.h"
#include "proto/base/os/clock.h"
#include "proto/json/json.h"

/* Scripts count these columns, so a new one may only come last. */
static const struct table_column piped_columns[] = {
    {"ID", "id", TABLE_TEXT},
    {"KIND", "kind", TABLE_TEXT},
    {"QUEUE", "queue", TABLE_TEXT},
    {"GROUP", "group_key", TABLE_TEXT},
    {"STATE", "state", TABLE_TEXT},
    {"WAITS", "waits_for", TABLE_TEXT},
    {"PRIO", "priority", TABLE_NUMBER},
    {"FAILED", "failures", TABLE_NUMBER},
    {"LOST", "losses", TABLE_NUMBER},
    {"CREATED", "created_at", TABLE_TEXT},
    {"ARGS", "args_text", TABLE_TEXT},
    {"ERROR", "error_text", TABLE_TEXT},
    {"WORKER", "last_worker", TABLE_TEXT},
    {0},
};

static const struct table_column terminal_columns[] = {
    {"ID", "id", TABLE_TEXT},
    {"KIND", "kind", TABLE_TEXT},
    {"QUEUE", "queue", TABLE_TEXT},
    {"GROUP", "group_key", TABLE_TEXT},
    {"STATE", "state", TABLE_TEXT},
    {"WAITS", "waits_for", TABLE_TEXT},
    {"PRIO", "priority", TABLE_NUMBER},
    {"FAILED", "failures", TABLE_NUMBER},
    {"LOST", "losses", TABLE_NUMBER},
    {"CREATED", "created_at", TABLE_TEXT},
    {"AGE", "age", TABLE_NUMBER},
    {"WORKER", "last_worker", TABLE_TEXT},
    {"ARGS", "args_text", TABLE_TEXT},
    {"ERROR", "error_text", TABLE_TEXT},
    {0},
};

/* What gives way, in this order, until the table fits. */
static const struct table_narrowing cuts[] = {
    /* what few people miss */
    {"created_at", TABLE_DROP, 0},
    {"priority", TABLE_DROP, 0},
    {"losses", TABLE_DROP, 0},
    {"args_text", TABLE_SQUEEZE, ARGS_CELL_WIDTH},
    {"group_key", TABLE_SQUEEZE, 16},
    {"error_text", TABLE_TRIM, 30},
    {"kind", TABLE_SQUEEZE, 30},
    {"args_text", TABLE_SQUEEZE, 24},
    /* for about 80 columns */
    {"failures", TABLE_DROP, 0},
    {"last_worker", TABLE_DROP, 0},
    {"queue", TABLE_DROP, 0},
    {"kind", TABLE_SQUEEZE, 16},
    {"args_text", TABLE_SQUEEZE, 16},
    {"error_text", TABLE_TRIM, 20},
    {"group_key", TABLE_SQUEEZE, 10},
    {"args_text", TABLE_DROP, 0},
    /* the last resort */
    {"kind", TABLE_SQUEEZE, 12},
    {"group_key", TABLE_DROP, 0},
    {"waits_for", TABLE_DROP, 0},
    {"error_text", TABLE_DROP, 0},
    {0},
};

/* How long ago a job's time was: "45s", "12m", "3h", "9d". */
static json_t *format_age(const json_t *job, const char *key)
{
    uint64_t s = job_ms_since(job, key, clock_wall_ms()) / 1000;
    if (s < 60)
        return json_sprintf("%" PRIu64 "s", s);
    if (s < 3600)
        return json_sprintf("%" PRIu64 "m", s / 60);
    return s < 86400 ? json_sprintf("%" PRIu64 "h", s / 3600)
                     : json_sprintf("%" PRIu64 "d", s / 86400);
}

static json_t *describe_run(const json_t *job)
{
    const char *error = json_text(job, "error_text");
    json_t *age = format_age(job, "started_at");
    json_t *text = json_sprintf("%s on %s%s%s", age ? json_string_value(age) : "?",
                                json_text(job, "worker"), *error ? ", after " : "", error);
    json_decref(age);
    return text;
}

/* Few jobs need room for both, so runs and errors share the last column. Returns its title. */
static const char *add_ages_and_runs(json_t *jobs)
{
    bool has_runs = false, has_errors = false;
    for (size_t i = 0; i < json_array_size(jobs); i++) {
        json_t *job = json_array_get(jobs, i);
        bool runs = strcmp(json_text(job, "state"), "running") == 0;
        has_runs = has_runs || runs;
        has_errors = has_errors || (!runs && *json_text(job, "error_text"));
        (void)json_object_set_new(job, "age", format_age(job, "created_at"));
        if (runs)
            (void)json_object_set_new(job, "error_text", describe_run(job));
    }
    return !has_runs ? "ERROR" : has_errors ? "RUNNING OR ERROR" : "RUNNING";
}

static void print_for_terminal(const struct cli *cli, const struct job_table *table, json_t *jobs)
{
    static const char *const rare[] = {"group_key", "waits_for", "last_worker", "error_text", NULL};
    struct table_column columns[TABLE_COLUMNS_MAX];
    memcpy(columns, terminal_columns, sizeof terminal_columns);
    columns[sizeof terminal_columns / sizeof *columns - 2].title = add_ages_and_runs(jobs);
    table_drop_unused(columns, jobs, rare);
    if (table->has_one_state)
        table_drop_if_wide(cli, columns, jobs, "state");
    if (table->needs_args)
        table_drop_if_wide(cli, columns, jobs, "error_text");
    table_narrow(cli, columns, jobs, cuts);
    table_print(cli, columns, jobs);
}

void job_table_print(const struct cli *cli, struct job_table *table, json_t *jobs)
{
    static const char *const rare[] = {"group_key", "waits_for", "last_worker", NULL};
    if (cli->terminal) {
        print_for_terminal(cli, table, jobs);
        return;
    }
    if (!table->widths[0]) {
        memcpy(table->columns, piped_columns, sizeof piped_columns);
        table_drop_unused(table->columns, jobs, rare);
    }
    table_print_part(cli, table->columns, jobs, table->widths);
}
