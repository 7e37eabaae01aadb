/* cmd_schedule_list.c: schedule list: the broker's schedules and their state, by name. */
#include <stdlib.h>

#include "client/cli/commands.h"
#include "client/cli/schedule/schedule_view.h"
#include "client/cli/term/table.h"
#include "client/cron/occurrence.h"
#include "client/cron/zone/zones.h"
#include "client/lib/reply_fields.h"
#include "client/schedules/survey.h"
#include "proto/base/text/text.h"

#define RUNS_AT_ONCE 100

struct list_values {
    const char *source;
};

static const struct option_row rows[] = {
    {"source", OPTION_NAME, "NAME", "only schedules from this source",
     offsetof(struct list_values, source), 0, 0},
    {0},
};

/* What is kept of a schedule until all have been read. */
struct line {
    char *name;
    uint64_t revision;
    uint64_t overdue_ms; /* how long it has been overdue; 0: it is not */
    uint64_t job;        /* of its last run; 0: none */
    json_t *row;         /* for people; NULL: deleted */
    char *json;          /* for programs; the same */
};

struct listing {
    const struct cli *cli;
    const char *source;
    struct line *lines;
    size_t count, room;
};

static void forget(void *user)
{
    struct listing *l = user;
    for (size_t i = 0; i < l->count; i++) {
        free(l->lines[i].name);
        free(l->lines[i].json);
        json_decref(l->lines[i].row);
    }
    l->count = 0;
}

/* ---- one line ---- */

static json_t *relative(uint64_t now_ms, uint64_t then_ms)
{
    char text[32];
    bool to_come = then_ms > now_ms;
    if (then_ms == 0)
        return json_null();
    table_duration(text, sizeof text, (double)(to_come ? then_ms - now_ms : now_ms - then_ms));
    return json_sprintf(to_come ? "in %s" : "%s ago", text);
}

/* `ret_at`: Unix ms, 0 if it is not a time. */
static const char *next_word(const struct schedule_status *seen, uint64_t *ret_at)
{
    struct occurrence next;
    *ret_at = 0;
    if (schedule_overdue(seen))
        return "owed";
    if (!seen->planned || seen->stored.paused || !schedule_next_occurrence(seen, &next))
        return schedule_state_name(seen);
    *ret_at = (uint64_t)next.utc * 1000;
    return NULL;
}

static json_t *row_of(const struct schedule_status *seen, const json_t *told)
{
    uint64_t next_ms;
    const char *word = next_word(seen, &next_ms);
    const json_t *last = json_object_get(told, "last");
    const json_t *entry = json_object_get(told, "entry");
    const char *last_time = json_string_value(json_object_get(last, "nominal_time"));
    uint64_t last_ms = 0;
    if (last_time && time_parse(last_time, &last_ms))
        last_ms = 0;
    return json_pack(
        "{s:O, s:O, s:o, s:o, s:o, s:o, s:o, s:o, s:O*, s:O*, s:O*, s:O?, s:s*}", "whole_name",
        json_object_get(told, "name"), "name", json_object_get(told, "name"), "schedule",
        seen->readable ? schedule_rule(&seen->definition, false) : json_null(), "brief",
        seen->readable ? schedule_rule(&seen->definition, true) : json_null(), "next",
        word ? json_string(word) : schedule_local(seen, next_ms), "next_in",
        word ? json_string(word) : relative(seen->now_ms, next_ms), "last",
        schedule_local(seen, last_ms), "last_ago", relative(seen->now_ms, last_ms), "verdict",
        json_object_get(last, "verdict"), "kind", json_object_get(entry, "kind"), "queue",
        json_object_get(entry, "queue"), "source", json_object_get(told, "source"), "error",
        seen->planned ? NULL : seen->why);
}

static int fill(const struct listing *l, struct line *line, const struct schedule_status *seen)
{
    json_t *told = schedule_json(seen, 1);
    line->overdue_ms = schedule_overdue(seen);
    const char *job = json_string_value(json_object_get(json_object_get(told, "last"), "job"));
    if (job && muster_id_parse(job, &line->job))
        line->job = 0;
    if (told && l->cli->json)
        line->json = table_json(told);
    else if (told)
        line->row = row_of(seen, told);
    json_decref(told);
    return line->json || line->row ? 0 : MUSTER_ENOMEM;
}

static int take(void *user, const struct schedule_status *seen)
{
    struct listing *l = user;
    if (l->count == l->room) {
        size_t room = l->room ? 2 * l->room : 64;
        struct line *more = realloc(l->lines, room * sizeof *more);
        if (!more)
            return MUSTER_ENOMEM;
        l->lines = more;
        l->room = room;
    }
    bool wanted = !seen->stored.deleted && (!l->source || slice_is(seen->stored.source, l->source));
    struct line *line = &l->lines[l->count];
    *line = (struct line){.revision = seen->stored.revision};
    line->name = slice_dup(seen->stored.name);
    if (!line->name)
        return MUSTER_ENOMEM;
    l->count++;
    return wanted ? fill(l, line, seen) : 0;
}

/* ---- all of them ---- */

static int by_name(const void *left, const void *right)
{
    const struct line *a = left, *b = right;
    int order = strcmp(a->name, b->name);
    return order ? order : (a->revision > b->revision) - (a->revision < b->revision);
}

/* Whether this is the latest version of the schedule with this name. */
static bool counts(const struct listing *l, size_t i)
{
    bool newest = i + 1 == l->count || strcmp(l->lines[i].name, l->lines[i + 1].name) != 0;
    return newest && (l->lines[i].row || l->lines[i].json);
}

static void print_json(const struct listing *l)
{
    bool first = true;
    (void)putchar('[');
    for (size_t i = 0; i < l->count; i++) {
        if (!counts(l, i))
            continue;
        printf("%s%s", first ? "" : ",", l->lines[i].json);
        first = false;
    }
    printf("]\n");
}

static void print_errors(const json_t *table)
{
    size_t index;
    json_t *row;
    json_array_foreach(table, index, row)
    {
        const char *error = json_string_value(json_object_get(row, "error"));
        if (!error)
            continue;
        cli_put(stdout, json_string_value(json_object_get(row, "whole_name")), "");
        fputs(": ", stdout);
        cli_put(stdout, error, "");
        (void)putchar('\n');
    }
}

/* From the widest layout on: which key each column shows; NULL: left out. */
static const struct layout {
    const char *schedule, *next, *last, *kind, *queue, *source;
} layouts[] = {
    {"schedule", "next", "last", "kind", "queue", "source"},
    {"schedule", "next_in", "last_ago", "kind", "queue", "source"},
    {"brief", "next_in", "last_ago", "kind", "queue", "source"},
    {"brief", "next_in", "last_ago", "kind", NULL, NULL},
    {"brief", "next_in", NULL, NULL, NULL, NULL},
};
#define LAYOUTS     (sizeof layouts / sizeof layouts[0])
#define COLUMNS_MAX 9 /* including the end */

static void lay_out(const struct layout *l, struct table_column ret[COLUMNS_MAX])
{
    const struct table_column columns[] = {
        {"NAME", "name", TABLE_TEXT},       {"SCHEDULE", l->schedule, TABLE_TEXT},
        {"NEXT", l->next, TABLE_TEXT},      {"LAST", l->last, TABLE_TEXT},
        {"VERDICT", "verdict", TABLE_TEXT}, {"KIND", l->kind, TABLE_TEXT},
        {"QUEUE", l->queue, TABLE_TEXT},    {"SOURCE", l->source, TABLE_TEXT},
    };
    size_t count = 0;
    for (size_t i = 0; i < sizeof columns / sizeof columns[0]; i++)
        if (columns[i].key)
            ret[count++] = columns[i];
    ret[count] = (struct table_column){0};
}

static void print_table(const struct listing *l)
{
    struct table_column columns[LAYOUTS][COLUMNS_MAX];
    const struct table_column *choice[LAYOUTS];
    json_t *table = json_array();
    for (size_t i = 0; i < l->count; i++)
        if (counts(l, i))
            (void)json_array_append(table, l->lines[i].row);
    for (size_t i = 0; i < LAYOUTS; i++) {
        lay_out(&layouts[i], columns[i]);
        choice[i] = columns[i];
    }
    const struct table_column *chosen = table_fit(l->cli, choice, LAYOUTS, table);
    table_squeeze(l->cli, chosen, table, "name", 24);
    table_squeeze(l->cli, chosen, table, "brief", 16);
    table_print(l->cli, chosen, table);
    print_errors(table);
    if (json_array_size(table) == 0)
        cli_note(l->cli, "no schedules; create one with `muster schedule put`, or load a file with "
                         "`muster scheduler`");
    json_decref(table);
}

/* No scheduler is running, so what the table shows as next will not happen. */
static void tell_overdue(const struct listing *l)
{
    uint64_t longest = 0, count = 0;
    for (size_t i = 0; i < l->count; i++) {
        if (!counts(l, i) || !l->lines[i].overdue_ms)
            continue;
        longest = l->lines[i].overdue_ms > longest ? l->lines[i].overdue_ms : longest;
        count++;
    }
    schedule_tell_overdue(l->cli, count, longest);
}

static void tell_run(const struct cli *cli, struct slice job)
{
    enum job_state state = field_job_state(job);
    bool lives = state == JOB_SCHEDULED || state == JOB_READY || state == JOB_RUNNING;
    bool paused = slice_is(field_text(field_value(job, "waits"), "reason"), "paused");
    const char *what = state == JOB_PARKED                      ? "is parked"
                       : lives && field_number(job, "failures") ? "is failing"
                       : paused                                 ? "is waiting in a paused queue"
                                                                : NULL;
    if (what)
        cli_note(cli, "the last run of %.*s %s; see `muster show %.*s`",
                 SLICE_FMT(field_text(job, "schedule")), what, SLICE_FMT(field_text(job, "id")));
}

/* The verdict of a run says nothing about its job. */
static void tell_runs(const struct listing *l)
{
    uint64_t ids[RUNS_AT_ONCE];
    for (size_t i = 0, count = 0; i < l->count; i++) {
        if (counts(l, i) && l->lines[i].job)
            ids[count++] = l->lines[i].job;
        if (!count || (count < RUNS_AT_ONCE && i + 1 < l->count))
            continue;
        muster_reply_t *reply = NULL;
        int error = cli_get_previews(l->cli, ids, count, cli_timeout_ms(l->cli), &reply);
        struct field_list jobs = error ? (struct field_list){0} : field_list_of(reply);
        for (struct slice job; field_list_next(&jobs, &job);)
            tell_run(l->cli, job);
        muster_reply_destroy(&reply);
        if (error)
            return;
        count = 0;
    }
}

static int run(struct cli *cli, const void *values, char **args, int count)
{
    const struct list_values *v = values;
    struct listing l = {.cli = cli, .source = v->source};
    const struct schedules_reader reader = {.take = take, .forget = forget, .user = &l};
    struct zones *zones;
    (void)args;
    (void)count;
    int status = schedules_zones(cli, &zones);
    if (status)
        return status;
    status = cli_open(cli);
    status = status ? status : schedules_read_all(cli, zones, &reader);
    if (!status && l.count)
        qsort(l.lines, l.count, sizeof *l.lines, by_name);
    if (!status && cli->json)
        print_json(&l);
    else if (!status)
        print_table(&l);
    if (!status && !cli->json && cli->terminal)
        tell_runs(&l);
    if (!status)
        tell_overdue(&l);
    json_t *twice =
        status ? NULL
               : survey_duplicate_schedule_warning(cli->client, client_until(cli_timeout_ms(cli)));
    if (twice)
        cli_remark(cli, "warning: %s", json_string_value(twice));
    json_decref(twice);
    forget(&l);
    free(l.lines);
    zones_free(zones);
    return status;
}

const struct cli_command cmd_schedule_list = {
    .rows = rows,
    .values_size = sizeof(struct list_values),
    .run = run,
    .details =
        "NEXT is the next run time in the schedule's time zone, or paused, ended or owed. Owed\n"
        "means that a run is overdue and no scheduler has started it. LAST is the most recent due\n"
        "time, and VERDICT is its outcome. In a narrow terminal, times are relative and some\n"
        "columns are omitted. Use --json to see everything.",
};
