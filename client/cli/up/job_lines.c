/* job_lines.c: follows the feed. Events have no error messages, so it asks for the jobs. */
#include "client/cli/up/job_lines.h"

#include <inttypes.h>
#include <stdlib.h>

#include "client/cli/cluster/monitor.h"
#include "client/cli/jobs/jobs.h"
#include "client/cli/term/table.h"
#include "client/cli/up/dev_log.h"
#include "client/cli/up/waiting_jobs.h"
#include "client/lib/reply_fields.h"
#include "proto/base/os/clock.h"
#include "proto/json/json.h"

#define MESSAGE_WIDTH 500
#define BEHIND_MS     200
#define WORD_BYTES    16
#define TICK_TOPIC    "broker.stats" /* comes every second */
#define SKIPPED_TOPIC "schedule.skipped"

struct display {
    struct cli *cli;
    const char *url;
    const atomic_bool *code_broken;
    struct waiting_jobs waiting;
    json_t *blockers; /* {schedule: the job that its last line named} */
};

/* "job.failed.mail" is "failed". */
static void word_of(struct slice topic, char ret[WORD_BYTES])
{
    slice_skip(&topic, slice_is(topic, SKIPPED_TOPIC) ? strlen("schedule.") : strlen("job."));
    (void)snprintf(ret, WORD_BYTES, "%.*s", SLICE_FMT(topic));
    ret[strcspn(ret, ".")] = '\0';
}

static void print_head(const struct cli *cli, const char *word)
{
    char clock[DEV_CLOCK_BYTES];
    dev_log_clock(cli, clock);
    printf("%s %s%-9s%s ", clock, table_state_colour(cli, word), word, cli_colour(cli, "reset"));
}

static void print_link(const struct display *d, struct slice id)
{
    printf("  %s%s/job?id=%.*s%s\n", cli_colour(d->cli, "dim"), d->url, SLICE_FMT(id),
           cli_colour(d->cli, "reset"));
}

/* Returns 0 if the key is missing or its value is not a time. */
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

static void print_reason(const char *text)
{
    json_t *cut = table_cut(text, MESSAGE_WIDTH);
    fputs(": ", stdout);
    cli_put(stdout, cut ? json_string_value(cut) : "?", "\n\t");
    json_decref(cut);
}

static void print_error(const json_t *event, const json_t *error)
{
    const char *message = json_text(error, "message");
    message = *message ? message : json_text(event, "text");
    print_reason(*message ? message : json_text(event, "code"));
}

/* A snooze has no message. But a retry of the application's own, such as that of Rails' retry_on,
 * logs its error last. */
static void print_last_log_line(const json_t *attempt)
{
    const char *log = json_text(attempt, "log");
    size_t end = strlen(log);
    while (end && log[end - 1] == '\n')
        end--;
    const char *newline = memrchr(log, '\n', end), *start = newline ? newline + 1 : log;
    char *line = end ? strndup(start, (size_t)(log + end - start)) : NULL;
    if (line)
        print_reason(line);
    free(line);
}

/* Returns false if the job does not wait for one of its steps. The time of its next run would
 * mislead: a signal may come sooner. */
static bool print_step_wait(const struct display *d, const json_t *job)
{
    const json_t *waits = json_object_get(job, "waits");
    if (!job_waits_for_step(slice_str(json_text(waits, "reason"))))
        return false;
    print_head(d->cli, "waiting");
    fputs(json_text(job, "kind"), stdout);
    print_reason(json_text(waits, "text"));
    print_link(d, slice_str(json_text(job, "id")));
    return true;
}

/* `job` is NULL if it is not known. */
static void print_job(const struct display *d, const char *word, const json_t *event,
                      const json_t *job)
{
    const json_t *attempt = attempt_of(job, event), *attempts = json_object_get(job, "attempts");
    bool last = attempt && attempt == json_array_get(attempts, json_array_size(attempts) - 1);
    bool failed = strcmp(word, "failed") == 0, parked = strcmp(word, "parked") == 0;
    bool snoozed = strcmp(word, "snoozed") == 0;
    json_int_t number = json_integer_value(json_object_get(event, "attempt"));
    if (failed && last && strcmp(json_text(job, "state"), "parked") == 0)
        return; /* that is the next event */
    if (snoozed && last && print_step_wait(d, job))
        return;
    print_head(d->cli, word);
    fputs(json_text(event, "kind"), stdout);
    if (strcmp(word, "completed") == 0)
        print_span(" in ", time_of(job, "started_at"), time_of(job, "finished_at"));
    if (failed || snoozed || number > 1)
        printf(", attempt %" JSON_INTEGER_FORMAT, number);
    if ((failed || snoozed) && last)
        print_span(", next in ", time_of(attempt, "ended_at"), time_of(job, "run_at"));
    if (failed || parked || strcmp(json_text(event, "code"), "discarded") == 0)
        print_error(event, failed ? attempt : json_object_get(job, "error"));
    if (snoozed)
        print_last_log_line(attempt);
    print_link(d, slice_str(json_text(event, "id")));
}

static void print_waiting(void *user, const char *queue, const char *kind)
{
    const struct display *d = user;
    struct muster_filter first = {.state = "ready", .queue = queue, .kind = kind, .limit = 1};
    muster_reply_t *reply = NULL;
    struct slice id = SLICE_EMPTY;
    if (muster_list(d->cli->client, &first, CLI_TIMEOUT_MS, &reply) == 0)
        id = field_text(field_first_entry(reply), "id");
    print_head(d->cli, "waiting");
    printf(WAITING_JOBS_FORMAT, kind, queue);
    if (id.len)
        print_link(d, id);
    else
        putchar('\n');
    muster_reply_destroy(&reply);
}

/* Once for each job that is in the way. Its kind may no longer be the schedule's. */
static void print_skipped(const struct display *d, const json_t *event, const json_t *job)
{
    const char *schedule = json_text(event, "schedule"), *id = json_text(event, "id");
    if (strcmp(json_text(event, "code"), "overlap") != 0 || !*json_text(job, "kind") ||
        strcmp(json_text(d->blockers, schedule), id) == 0)
        return;
    (void)json_object_set_new(d->blockers, schedule, json_string(id));
    print_head(d->cli, "skipped");
    printf("schedule %s: no new runs until its earlier job (%s) ends or you cancel it", schedule,
           json_text(job, "kind"));
    print_link(d, slice_str(id));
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
        job = msgpack_to_jansson(field_first_entry(reply));
    if (strcmp(word, "skipped") == 0)
        print_skipped(d, event, job);
    else
        print_job(d, word, event, job);
    json_decref(job);
    muster_reply_destroy(&reply);
}

static void on_events(void *user, struct slice topic, const struct msg_events *events)
{
    struct display *d = user;
    char word[WORD_BYTES];
    if (slice_is(topic, TICK_TOPIC)) {
        if (!*d->code_broken)
            waiting_jobs_look(&d->waiting, d->cli, print_waiting, d);
        return;
    }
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

int job_lines_run(struct cli *cli, const char *url, const atomic_bool *code_broken)
{
    struct display d = {.cli = cli,
                        .url = url,
                        .code_broken = code_broken,
                        .waiting.expects_worker = true,
                        .blockers = json_object()};
    struct monitor_options options = {
        .topics = {{"job.completed", "job.failed", "job.snoozed", "job.parked", "job.cancelled",
                    "job.expired", SKIPPED_TOPIC, TICK_TOPIC},
                   8},
        .count = UINT64_MAX,
        .on_live = on_live,
        .on_events = on_events,
        .user = &d};
    (void)setvbuf(stdout, NULL, _IOLBF, 0);
    int status = cli_open(cli);
    status = status ? status : monitor_run(cli, &options);
    waiting_jobs_fini(&d.waiting);
    json_decref(d.blockers);
    return status;
}
