/* sections.c: the columns of each table, and the order of its rows. */
#include "client/cli/top/sections.h"

#include <stdlib.h>
#include <string.h>

#include "client/cli/cluster/totals.h"
#include "client/cli/term/table.h"
#include "proto/json/json.h"

#define MEASURES_MAX 5
#define OPTIONAL_MAX 4
#define CUTS_MAX     16

/* ---- values that only the tables have ---- */

static void set_number(json_t *row, const char *key, double value)
{
    (void)json_object_set_new(row, key, json_real(value));
}

static void add_waiting(json_t *row)
{
    double waiting = row_number(row, "ready") + row_number(row, "blocked");
    (void)json_object_set_new(row, "waiting", json_integer((json_int_t)waiting));
}

static void prepare_queues(json_t *rows)
{
    size_t i;
    json_t *row;
    totals_take_longest_wait(rows);
    json_array_foreach(rows, i, row)
    {
        const json_t *paused = json_object_get(row, "paused");
        const char *note = json_is_true(paused)     ? " (paused)"
                           : json_is_string(paused) ? " (partly paused)"
                                                    : "";
        (void)json_object_set_new(row, "name", json_sprintf("%s%s", json_text(row, "queue"), note));
        add_waiting(row);
    }
}

static void prepare_kinds(json_t *rows)
{
    double busy = rows_sum(rows, "busy_slots_1m");
    size_t i;
    json_t *row;
    json_array_foreach(rows, i, row)
    {
        double percent = busy > 0 ? 100 * row_number(row, "busy_slots_1m") / busy : 0;
        (void)json_object_set(row, "name", json_object_get(row, "kind"));
        (void)json_object_set_new(row, "share", json_sprintf("%.0f%%", percent));
        set_number(row, "rank", (double)(uint64_t)(percent + 0.5));
        add_waiting(row);
    }
}

/* The states that show a worker to be in trouble, from the mildest to the worst. */
static const char *const troubles[] = {"draining", "failing",      "warning",  "on_trial",
                                       "suspect",  "cannot_start", "set_aside"};

/* Makes this the worker's state if it is worse. */
static void note_trouble(json_t *worker, const char *state, const char *about)
{
    for (size_t i = 0; i < sizeof troubles / sizeof troubles[0]; i++) {
        if (strcmp(troubles[i], state) != 0 || (double)i < row_number(worker, "rank"))
            continue;
        set_number(worker, "rank", (double)i + 1);
        (void)json_object_set_new(worker, "about", json_string(about));
        (void)json_object_set_new(worker, "state", json_string(troubles[i]));
        return;
    }
}

/* A worker is failing if it fails a larger share of its attempts than the others together. */
static bool fails_more_than_others(const json_t *worker, double all_failed, double all_completed)
{
    enum { TIMES = 3, LEAST_PER_MINUTE = 5 };
    double failed = row_number(worker, "failed_per_s_1m");
    double attempts = failed + row_number(worker, "completed_per_s_1m");
    double other_attempts = all_failed + all_completed - attempts;
    return failed * 60 >= LEAST_PER_MINUTE &&
           failed * other_attempts > TIMES * (all_failed - failed) * attempts;
}

static void prepare_workers(json_t *rows)
{
    double failed = rows_sum(rows, "failed_per_s_1m");
    double completed = rows_sum(rows, "completed_per_s_1m");
    size_t w, i;
    json_t *worker, *entry;
    totals_add_mean_run_time(rows);
    json_array_foreach(rows, w, worker)
    {
        if (row_number(worker, "running") > row_number(worker, "slots")) /* some are prefetched */
            (void)json_object_set(worker, "running", json_object_get(worker, "slots"));
        note_trouble(worker, json_text(worker, "state"), "");
        if (fails_more_than_others(worker, failed, completed))
            note_trouble(worker, "failing", "");
        json_array_foreach(json_object_get(worker, "warnings"), i, entry)
            note_trouble(worker, "warning", json_text(entry, "code"));
        json_array_foreach(json_object_get(worker, "failing"), i, entry)
            note_trouble(worker, json_text(entry, "status"), json_text(entry, "kind"));
        set_number(worker, "weight", row_number(worker, "rank") * MEASURES_MAX);
    }
}

/* ---- the tables ---- */

static const struct layout {
    const struct totals *totals;
    void (*prepare)(json_t *rows);      /* NULL: the rows keep their values and their order */
    const char *measures[MEASURES_MAX]; /* rows that lead in any of these matter most */
    struct table_column columns[TABLE_COLUMNS_MAX];
    struct table_narrowing cuts[CUTS_MAX];
    const char *optional[OPTIONAL_MAX]; /* columns that are left out if no row needs them */
} layouts[SECTIONS] = {
    [SECTION_QUEUES] = {&totals_of_queues,
                        prepare_queues,
                        {"waiting", "failed_per_s_1m", "completed_per_s_1m", "parked"},
                        {{"QUEUE", "name", TABLE_TEXT},
                         {"WAITING", "waiting", TABLE_NUMBER},
                         {"RUNNING", "running", TABLE_NUMBER},
                         {"FAILING", "failing", TABLE_NUMBER},
                         {"PARKED", "parked", TABLE_NUMBER},
                         {"OLDEST", "oldest_ready_s", TABLE_SECONDS},
                         {"IN/S", "submitted_per_s", TABLE_RATE},
                         {"OUT/S", "completed_per_s", TABLE_RATE},
                         {"FAIL/S", "failed_per_s", TABLE_RATE}},
                        {{"name", TABLE_SQUEEZE, 18},
                         {"submitted_per_s", TABLE_DROP, 0},
                         {"failing", TABLE_DROP, 0},
                         {"running", TABLE_DROP, 0},
                         {"oldest_ready_s", TABLE_DROP, 0},
                         {"parked", TABLE_DROP, 0},
                         {"name", TABLE_SQUEEZE, 8}},
                        {NULL}},
    [SECTION_KINDS] = {&totals_of_kinds,
                       prepare_kinds,
                       {"waiting", "failed_per_s_1m", "busy_slots_1m", "failing"},
                       {{"KIND", "name", TABLE_TEXT},
                        {"QUEUE", "queue", TABLE_TEXT},
                        {"WAITING", "waiting", TABLE_NUMBER},
                        {"RUNNING", "running", TABLE_NUMBER},
                        {"SCHEDULED", "scheduled", TABLE_NUMBER},
                        {"FAILING", "failing", TABLE_NUMBER},
                        {"PARKED", "parked", TABLE_NUMBER},
                        {"OUT/S", "completed_per_s", TABLE_RATE},
                        {"FAIL/S", "failed_per_s", TABLE_RATE},
                        {"P50", "run_ms.p50", TABLE_MS},
                        {"P95", "run_ms.p95", TABLE_MS},
                        {"TIME", "share", TABLE_NUMBER}},
                       {{"name", TABLE_SQUEEZE, 40},
                        {"scheduled", TABLE_DROP, 0},
                        {"running", TABLE_DROP, 0},
                        {"name", TABLE_SQUEEZE, 24},
                        {"run_ms.p95", TABLE_DROP, 0},
                        {"completed_per_s", TABLE_DROP, 0},
                        {"queue", TABLE_SQUEEZE, 10},
                        {"name", TABLE_SQUEEZE, 14},
                        {"queue", TABLE_DROP, 0},
                        {"share", TABLE_DROP, 0},
                        {"failing", TABLE_DROP, 0},
                        {"parked", TABLE_DROP, 0},
                        {"name", TABLE_SQUEEZE, 8}},
                       {"scheduled", "failing", "parked"}},
    [SECTION_WORKERS] = {&totals_of_workers,
                         prepare_workers,
                         {"failed_per_s_1m"},
                         {{"WORKER", "name", TABLE_TEXT},
                          {"STATE", "state", TABLE_TEXT},
                          {"BUSY", "running", TABLE_NUMBER},
                          {"SLOTS", "slots", TABLE_NUMBER},
                          {"OUT/S", "completed_per_s", TABLE_RATE},
                          {"FAIL/S", "failed_per_s", TABLE_RATE},
                          {"MEAN", "mean_ms", TABLE_MS},
                          {"DONE", "completed", TABLE_NUMBER},
                          {"FAILED", "failed", TABLE_NUMBER},
                          {"ABOUT", "about", TABLE_TEXT}},
                         {{"about", TABLE_SQUEEZE, 20},
                          {"completed", TABLE_DROP, 0},
                          {"slots", TABLE_DROP, 0},
                          {"name", TABLE_SQUEEZE, 24},
                          {"about", TABLE_SQUEEZE, 12},
                          {"mean_ms", TABLE_DROP, 0},
                          {"failed", TABLE_DROP, 0},
                          {"about", TABLE_DROP, 0},
                          {"running", TABLE_DROP, 0},
                          {"completed_per_s", TABLE_DROP, 0},
                          {"name", TABLE_SQUEEZE, 8}},
                         {"about"}},
    [SECTION_EVENTS] = {.columns = {{"LAST", "time", TABLE_TEXT},
                                    {"COUNT", "count", TABLE_NUMBER},
                                    {"EVENT", "event", TABLE_TEXT}},
                        .cuts = {{"event", TABLE_SQUEEZE, 5}}},
};

json_t *section_read(const struct cli *cli, enum section section, const muster_reply_t *reply)
{
    json_t *rows = msgpack_to_jansson(reply_body(reply));
    if (!json_is_array(rows)) {
        json_decref(rows);
        return NULL;
    }
    totals_merge_broker_rows(cli, rows, layouts[section].totals);
    return rows;
}

/* ---- order ---- */

struct sorted_row {
    double value;
    json_t *row;
};

static int highest_first_then_by_name(const void *a, const void *b)
{
    const struct sorted_row *x = a, *y = b;
    if (x->value != y->value)
        return x->value > y->value ? -1 : 1;
    return strcmp(json_text(x->row, "name"), json_text(y->row, "name"));
}

static void sort_rows(json_t *rows, const char *key)
{
    size_t count = json_array_size(rows);
    struct sorted_row *list = calloc(count + 1, sizeof *list);
    if (!list)
        return;
    for (size_t i = 0; i < count; i++) {
        json_t *row = json_incref(json_array_get(rows, i));
        list[i] = (struct sorted_row){row_number(row, key), row};
    }
    qsort(list, count, sizeof *list, highest_first_then_by_name);
    for (size_t i = 0; i < count; i++)
        (void)json_array_set_new(rows, i, list[i].row);
    free(list);
}

/* Adds each row's share of a measure to its weight. */
static void weigh(json_t *rows, const char *measure)
{
    double all = rows_sum(rows, measure) + 1; /* so that a single job does not lead */
    size_t i;
    json_t *row;
    json_array_foreach(rows, i, row)
        set_number(row, "weight", row_number(row, "weight") + row_number(row, measure) / all);
}

json_t *section_prepare(enum section section, const json_t *rows)
{
    const struct layout *layout = &layouts[section];
    json_t *copy = json_deep_copy(rows);
    if (!layout->prepare)
        return copy;
    layout->prepare(copy);
    for (const char *const *measure = layout->measures; *measure; measure++)
        weigh(copy, *measure);
    sort_rows(copy, "weight");
    return copy;
}

void section_print(const struct cli *cli, enum section section, json_t *rows, size_t shown,
                   size_t omitted)
{
    struct layout layout = layouts[section];
    size_t all = json_array_size(rows) + omitted;
    char title[64];
    while (json_array_size(rows) > shown)
        (void)json_array_remove(rows, json_array_size(rows) - 1);
    if (layout.prepare)
        sort_rows(rows, "rank"); /* weights change every second */
    (void)snprintf(title, sizeof title, "%s (%zu of %zu)", layout.columns[0].title, shown, all);
    if (layout.prepare && shown < all)
        layout.columns[0].title = title;
    table_drop_unused(layout.columns, rows, layout.optional);
    table_narrow(cli, layout.columns, rows, layout.cuts);
    table_print(cli, layout.columns, rows);
}

bool kinds_are_counting(const json_t *kinds)
{
    for (size_t i = 0; i < json_array_size(kinds); i++)
        if (json_is_true(json_object_get(json_array_get(kinds, i), "counting")))
            return true;
    return false;
}

size_t kinds_omitted(const json_t *kinds)
{
    double most = 0;
    for (size_t i = 0; i < json_array_size(kinds); i++) {
        double omitted = row_number(json_array_get(kinds, i), "omitted");
        most = omitted > most ? omitted : most;
    }
    return (size_t)most;
}

size_t workers_in_trouble(const json_t *workers)
{
    size_t count = 0;
    for (size_t i = 0; i < json_array_size(workers); i++) {
        const char *state = json_text(json_array_get(workers, i), "state");
        count += strcmp(state, "alive") != 0 && strcmp(state, "draining") != 0;
    }
    return count;
}
