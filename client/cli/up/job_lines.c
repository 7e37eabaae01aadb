/* job_lines.c: follows the feed. Events have no error messages, so it asks for the jobs. */
#include "client/cli/up/job_lines.h"

#include <inttypes.h>

#include "client/cli/cluster/monitor.h"
#include "client/cli/term/table.h"
#include "client/cli/up/dev_log.h"
#include "client/lib/reply_fields.h"
#include "proto/base/os/clock.h"
#include "proto/json/json.h"

#define MESSAGE_WIDTH 500
#define BEHIND_MS     200
#define WORD_BYTES    16

struct display {
    struct cli *cli;
    const char *url;
};

/* "job.failed.mail" is "failed". */
static void word_of(struct slice topic, char ret[WORD_BYTES])
{
    slice_skip(&topic, strlen("job."));
    (void)snprintf(ret, WORD_BYTES, "%.*s", SLICE_FMT(topic));
    ret[strcspn(ret, ".")] = '\0';
}

static void print_head(const struct cli *cli, const char *word)
{
    char clock[DEV_CLOCK_BYTES];
    dev_log_clock(cli, clock);
    printf("%s %s%-9s%s ", clock, table_state_colour(cli, word), word, cli_colour(cli, "reset"));
}

/* Returns 0 if there is no such time. */
static uint64_t time_of(const json_t *object, const char *key)
{
    char why[TIME_WHY_SIZE];
    uint64_t ms;
    return time_read(json_text(object, key), &ms, why) ? 0 : ms;
}

/* The job may have run again since the event. */
static const json_t *attempt_of(const json_t *job, const json_t *event)
{
    const json_t *attempts = json_object_get(job, "attempts");
    for (size_t i = json_array_size(attempts); i-- > 0;) {
        const json_t *attempt = json_array_get(attempts, i);
        if (time_of(attempt, "started_at") <= time_of(event, "time") &&
            time_of(attempt, "ended_at") &&
            strcmp(json_text(attempt, "code"), json_text(event, "code")) == 0)
            return attempt;
    }
    return NULL;
}

static void print_span(const char *before, uint64_t from_ms, uint64_t to_ms)
{
    char text[32];
    if (!from_ms || to_ms < from_ms)
        return;
    table_duration(text, sizeof text, (double)(to_ms - from_ms));
    printf("%s%s", before, text);
}

static void print_error(const json_t *event, const json_t *error)
{
    const char *message = json_text(error, "message");
    message = *message ? message : json_text(event, "text");
    json_t *cut = table_cut(*message ? message : json_text(event, "code"), MESSAGE_WIDTH);
    fputs(": ", stdout);
    cli_put(stdout, cut ? json_string_value(cut) : "?", "\n\t");
    json_decref(cut);
}

/* `job` is NULL if it is not known. */
static void print_job(const struct display *d, const char *word, const json_t *event,
                      const json_t *job)
{
    const json_t *attempt = attempt_of(job, event), *attempts = json_object_get(job, "attempts");
    bool last = attempt && attempt == json_array_get(attempts, json_array_size(attempts) - 1);
    bool failed = strcmp(word, "failed") == 0, parked = strcmp(word, "parked") == 0;
    json_int_t number = json_integer_value(json_object_get(event, "attempt"));
    if (failed && last && strcmp(json_text(job, "state"), "parked") == 0)
        return; /* that is the next event */
    print_head(d->cli, word);
    fputs(json_text(event, "kind"), stdout);
    if (strcmp(word, "completed") == 0)
        print_span(" in ", time_of(job, "started_at"), time_of(job, "finished_at"));
    if (failed || number > 1)
        printf(", attempt %" JSON_INTEGER_FORMAT, number);
    if (failed && last)
        print_span(", next in ", time_of(attempt, "ended_at"), time_of(job, "run_at"));
    if (failed || parked || strcmp(json_text(event, "code"), "discarded") == 0)
        print_error(event, failed ? attempt : json_object_get(job, "error"));
    printf("  %s%s/job?id=%s%s\n", cli_colour(d->cli, "dim"), d->url, json_text(event, "id"),
           cli_colour(d->cli, "reset"));
}

static void show_event(const struct display *d, const char *word, const json_t *event)
{
    muster_reply_t *reply = NULL;
    json_t *job = NULL;
    uint64_t id;
    /* When many jobs complete, their durations are left out, to keep up. */
    bool behind =
        strcmp(word, "completed") == 0 && clock_wall_ms() > time_of(event, "time") + BEHIND_MS;
    if (!behind && muster_id_parse(json_text(event, "id"), &id) == 0 &&
        muster_get(d->cli->client, &id, 1, CLI_TIMEOUT_MS, &reply) == 0)
        job = msgpack_to_jansson(field_first(reply));
    print_job(d, word, event, job);
    json_decref(job);
    muster_reply_destroy(&reply);
}

static void on_events(void *user, struct slice topic, const struct msg_events *events)
{
    const struct display *d = user;
    char word[WORD_BYTES];
    word_of(topic, word);
    if (events->elided) {
        print_head(d->cli, word);
        printf("%" PRIu64 " jobs, too many to show  %s/jobs\n", events->count, d->url);
        return;
    }
    json_t *items = msgpack_to_jansson(events->items), *event;
    size_t index;
    json_array_foreach(items, index, event) show_event(d, word, event);
    json_decref(items);
}

static void on_live(void *user)
{
    (void)user;
    fputs(JOB_LINES_READY, stdout);
}

int job_lines_run(struct cli *cli, const char *url)
{
    struct display d = {cli, url};
    struct monitor_options options = {
        .topics = {{"job.completed", "job.failed", "job.parked", "job.cancelled", "job.expired"},
                   5},
        .count = UINT64_MAX,
        .on_live = on_live,
        .on_events = on_events,
        .user = &d};
    (void)setvbuf(stdout, NULL, _IOLBF, 0);
    int status = cli_open(cli);
    return status ? status : monitor_run(cli, &options);
}
