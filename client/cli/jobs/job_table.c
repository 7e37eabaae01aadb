/* job_table.c: the columns of a list of jobs, and what gives way on a narrow terminal. */
#include "client/cli/jobs/job_table.h"

#include <inttypes.h>
#include <string.h>

#include "client/cli/jobs/args_cell.h"
#include "client/cli/term/job_progress.h"
#include "proto/base/os/clock.h"
#include "proto/json/json.h"

static const struct table_column job_columns[] = {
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
    {"WORKER", "last_worker_piped", TABLE_TEXT}, /* comes last, because scripts count columns */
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

static void fit_to_terminal(const struct cli *cli, struct job_table *table, json_t *jobs)
{
    struct table_column *columns = table->columns, *last = columns;
    while (strcmp(last->key, "error_text") != 0)
        last++;
    last->title = add_ages_and_runs(jobs);
    table_drop_unused(columns, jobs, (const char *const[]){"error_text", NULL});
    if (table->has_one_state)
        table_drop_if_wide(cli, columns, jobs, "state");
    if (table->needs_args)
        table_drop_if_wide(cli, columns, jobs, "error_text");
    table_narrow(cli, columns, jobs, cuts);
}

void job_table_print(const struct cli *cli, struct job_table *table, json_t *jobs)
{
    static const char *const rare[] = {"group_key", "waits_for", "last_worker", "last_worker_piped",
                                       NULL};
    if (!table->widths[0]) {
        memcpy(table->columns, job_columns, sizeof job_columns);
        table_drop_unused(table->columns, jobs, rare);
    }
    if (cli->terminal) {
        fit_to_terminal(cli, table, jobs);
        table_print(cli, table->columns, jobs);
    } else {
        table_drop_unused(table->columns, NULL, (const char *const[]){"age", NULL});
        table_print_part(cli, table->columns, jobs, table->widths);
    }
}
