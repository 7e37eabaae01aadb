/* event_text.c: prints a line for each event. */
#include "client/cli/cluster/event_text.h"

#include <inttypes.h>
#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "client/cli/term/job_progress.h"
#include "client/cli/term/table.h"
#include "client/lib/reply_fields.h"
#include "proto/json/json.h"
#include "proto/wire/wire.h"

#define CLOCK_AT     11 /* hours to milliseconds in an RFC 3339 time */
#define CLOCK_LEN    12
#define TOPIC_COLUMN 26

/* ---- events ---- */

/* The middle word of a topic says what happened, and gets the color. */
static const char *topic_colour(const struct cli *cli, const char *topic)
{
    char word[32] = "";
    const char *dot = strchr(topic, '.');
    if (dot)
        (void)snprintf(word, sizeof word, "%.*s", (int)strcspn(dot + 1, "."), dot + 1);
    return table_state_colour(cli, word);
}

/* `about_job`: the line begins with its ID and kind. */
static void print_extra(const struct cli *cli, const char *key, const json_t *value, bool about_job)
{
    static const char *const shown[] = {"time", "topic", "id", "queue", "progress"};
    for (size_t i = 0; i < sizeof shown / sizeof shown[0]; i++)
        if (strcmp(shown[i], key) == 0)
            return;
    if (about_job && strcmp(key, "kind") == 0)
        return;
    char *cell = table_cell(value);
    printf("  %s%s=%s", cli_colour(cli, "dim"), key, cli_colour(cli, "reset"));
    cli_put(stdout, cell ? cell : "?", "");
    free(cell);
}

static void print_progress(const json_t *event)
{
    char text[JOB_PROGRESS_TEXT_BYTES];
    job_progress_format(event, 0, text);
    printf("%s", *text ? " " : "");
    cli_put(stdout, text, "");
}

/* For a terminal: since there may be one per second, it fits on a line, with the least important
 * part last. */
static void print_bar(const struct cli *cli, const json_t *event, const char *clock)
{
    char text[JOB_PROGRESS_TEXT_BYTES], line[JOB_PROGRESS_TEXT_BYTES + 400];
    job_progress_format(event, 0, text);
    (void)snprintf(line, sizeof line, " %s %s  %s  attempt=%" JSON_INTEGER_FORMAT "  worker=%s",
                   json_text(event, "id"), text, json_text(event, "kind"),
                   json_integer_value(json_object_get(event, "attempt")),
                   json_text(event, "worker"));
    json_t *cut = table_cut(line, table_room(cli) - CLOCK_LEN);
    printf("%s%.*s%s", cli_colour(cli, "dim"), CLOCK_LEN, clock, cli_colour(cli, "reset"));
    cli_put(stdout, cut ? json_string_value(cut) : " ?", "");
    (void)putchar('\n');
    json_decref(cut);
}

static void print_event(const struct cli *cli, const json_t *event)
{
    const char *time = json_text(event, "time"), *topic = json_text(event, "topic");
    const char *clock = strlen(time) >= CLOCK_AT + CLOCK_LEN ? time + CLOCK_AT : time;
    const char *colour = topic_colour(cli, topic);
    const char *key;
    json_t *value;
    if (cli->terminal && json_is_object(json_object_get(event, "progress"))) {
        print_bar(cli, event, clock);
        return;
    }
    printf("%s%.*s%s %s%-*s%s", cli_colour(cli, "dim"), CLOCK_LEN, clock, cli_colour(cli, "reset"),
           colour, TOPIC_COLUMN, topic, *colour ? cli_colour(cli, "reset") : "");
    bool about_job = *json_text(event, "id");
    if (about_job)
        printf(" %s %s", json_text(event, "id"),
               json_text(event, "kind")); /* names have no control characters */
    print_progress(event);
    json_object_foreach((json_t *)event, key, value) print_extra(cli, key, value, about_job);
    (void)putchar('\n');
}

static void show_item(const struct cli *cli, struct slice item)
{
    if (cli->json) {
        cli_print_json(item);
        return;
    }
    json_t *event = msgpack_to_jansson(item);
    if (event)
        print_event(cli, event);
    json_decref(event);
}

uint64_t event_text_show(const struct cli *cli, struct slice topic, const struct msg_events *events,
                         uint64_t max)
{
    if (events->elided) {
        if (cli->json)
            printf("{\"topic\":\"%.*s\",\"count\":%" PRIu64 ",\"elided\":true}\n", SLICE_FMT(topic),
                   events->count);
        else
            printf("%*s %-*.*s %" PRIu64 " events, too many to show\n", CLOCK_LEN, "...",
                   TOPIC_COLUMN, SLICE_FMT(topic), events->count);
        return events->count < max ? events->count : max;
    }
    struct field_list items = field_entries_of(events->items);
    uint64_t shown = 0;
    for (struct slice item; shown < max && field_list_next(&items, &item); shown++)
        show_item(cli, item);
    return shown;
}

void event_text_beat(const struct cli *cli, const struct msg_beat *beat)
{
    if (cli->json)
        printf("{\"topic\":\"broker.beat\",\"epoch\":%" PRIu64 ",\"turn\":%" PRIu64 "}\n",
               beat->epoch, beat->turn);
    else
        printf("%*s %-*s  epoch=%" PRIu64 "  turn=%" PRIu64 "\n", CLOCK_LEN, "", TOPIC_COLUMN,
               "broker.beat", beat->epoch, beat->turn);
}

/* ---- snapshots and gaps ---- */

static void print_queue(const struct cli *cli, const json_t *q)
{
    static const char *const counts[] = {"ready",  "running",   "scheduled", "blocked",
                                         "parked", "completed", "failed",    "lost"};
    bool paused = json_is_true(json_object_get(q, "paused"));
    printf("  queue %s%s%s:", json_text(q, "queue"), paused ? " " : "", paused ? "(paused)" : "");
    for (size_t i = 0; i < sizeof counts / sizeof counts[0]; i++) {
        json_int_t count = json_integer_value(json_object_get(q, counts[i]));
        if (!count && strcmp(counts[i], "blocked") == 0)
            continue; /* most queues have no groups */
        const char *colour = count ? table_state_colour(cli, counts[i]) : "";
        printf("%s %s%" JSON_INTEGER_FORMAT " %s%s", i ? "," : "", colour, count, counts[i],
               *colour ? cli_colour(cli, "reset") : "");
    }
    (void)putchar('\n');
}

static void print_worker(const struct cli *cli, const json_t *w)
{
    const char *state = json_text(w, "state");
    const char *colour = table_state_colour(cli, state);
    size_t index;
    json_t *failing;
    printf("  worker %s: %s%s%s, %zu of %" JSON_INTEGER_FORMAT " slots busy", json_text(w, "name"),
           colour, state, *colour ? cli_colour(cli, "reset") : "",
           json_array_size(json_object_get(w, "jobs")),
           json_integer_value(json_object_get(w, "slots")));
    json_array_foreach(json_object_get(w, "failing"), index, failing)
    {
        bool set_aside = strcmp(json_text(failing, "status"), "set_aside") == 0;
        if (json_is_string(json_object_get(failing, "retry_at"))) /* as in worker.failing */
            printf(", %s %s (%s)", set_aside ? "set aside for" : "cannot start",
                   json_text(failing, "kind"), json_text(failing, "code"));
    }
    (void)putchar('\n');
}

void event_text_snapshot(const struct cli *cli, const muster_reply_t *reply)
{
    size_t index;
    json_t *item;
    if (cli->json) {
        printf("{\"snapshot\":");
        cli_print_json_raw(reply_body(reply));
        printf("}\n");
        return;
    }
    json_t *tree = msgpack_to_jansson(reply_body(reply));
    const json_t *queues = json_object_get(tree, "queues"),
                 *workers = json_object_get(tree, "workers");
    size_t q = json_array_size(queues), w = json_array_size(workers);
    printf("%s%zu queue%s, %zu worker%s%s\n", cli_colour(cli, "bold"), q, q == 1 ? "" : "s", w,
           w == 1 ? "" : "s", cli_colour(cli, "reset"));
    json_array_foreach(queues, index, item) print_queue(cli, item);
    json_array_foreach(workers, index, item) print_worker(cli, item);
    json_decref(tree);
}

void event_text_gap(const struct cli *cli, struct slice topic, uint64_t turns, const char *reason)
{
    char count[48] = "";
    (void)fflush(stdout);
    if (cli->json) {
        if (turns)
            (void)snprintf(count, sizeof count, "\"turns\":%" PRIu64 ",", turns);
        printf("{\"gap\":{\"topic\":\"%.*s\",%s\"reason\":\"%s\"}}\n", SLICE_FMT(topic), count,
               reason);
        return;
    }
    if (turns)
        (void)snprintf(count, sizeof count, " (%" PRIu64 " turn%s)", turns, turns == 1 ? "" : "s");
    fprintf(stderr, "muster: gap in the feed%s%.*s%s: %s\n", topic.len ? " on " : "",
            SLICE_FMT(topic), count, reason);
}
