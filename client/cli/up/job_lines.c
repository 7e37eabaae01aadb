/* job_lines.c: prints a line for each event in the feed. Events lack the error messages, so it also
 * fetches the jobs. */
#include "client/cli/up/job_lines.h"

#include <inttypes.h>
#include <stdlib.h>

#include "client/cli/cluster/monitor.h"
#include "client/cli/jobs/jobs.h"
#include "client/cli/term/table.h"
#include "client/cli/up/dev_log.h"
#include "client/cli/up/waiting_jobs.h"
#include "client/lib/client.h"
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

/* Writes the event's word from its topic: "job.failed.mail" gives "failed". */
static void extract_event_word(struct slice topic, char ret[WORD_BYTES])
{
    slice_skip(&topic, slice_is(topic, SKIPPED_TOPIC) ? strlen("schedule.") : strlen("job."));
    (void)snprintf(ret, WORD_BYTES, "%.*s", SLICE_FMT(topic));
    ret[strcspn(ret, ".")] = '\0';
}

static void print_clock_and_event_word(const struct cli *cli, const char *word)
{
    char clock[DEV_CLOCK_BYTES];
    dev_log_format_clock(cli, clock);
    printf("%s %s%-9s%s ", clock, table_state_colour(cli, word), word, cli_colour(cli, "reset"));
}

static void print_job_link(const struct display *d, struct slice id)
{
    printf("  %s%s/job?id=%.*s%s\n", cli_colour(d->cli, "dim"), d->url, SLICE_FMT(id),
           cli_colour(d->cli, "reset"));
}

/* Returns 0 if the key is missing or its value is not a time. */
static uint64_t time_field_ms(const json_t *object, const char *key)
{
    char why[TIME_WHY_SIZE];
    uint64_t ms;
    return time_read(json_text(object, key), &ms, why) ? 0 : ms;
}

/* Returns the attempt that a failure or snooze is about, or NULL. It need not be the last one,
 * since the job may have run again, even within the event's millisecond. */
static const json_t *find_attempt_of_event(const json_t *job, const json_t *event)
{
    const json_t *attempts = json_object_get(job, "attempts");
    for (size_t i = json_array_size(attempts); i-- > 0;) {
        const json_t *attempt = json_array_get(attempts, i);
        if (time_field_ms(attempt, "started_at") <= time_field_ms(event, "time") &&
            time_field_ms(attempt, "ended_at") &&
            strcmp(json_text(attempt, "outcome"), "completed") != 0 &&
            strcmp(json_text(attempt, "code"), json_text(event, "code")) == 0)
            return attempt;
    }
    return NULL;
}

static void print_time_between(const char *before, uint64_t from_ms, uint64_t to_ms)
{
    char text[32];
    if (!from_ms || to_ms < from_ms)
        return;
    table_duration(text, sizeof text, (double)(to_ms - from_ms));
    printf("%s%s", before, text);
}

static void print_truncated_reason(const char *text)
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
    print_truncated_reason(*message ? message : json_text(event, "code"));
}

/* If the job waits for one of its steps, prints that and returns true. The time of its next run is
 * left out, since a signal may come sooner. */
static bool print_if_waiting_for_step(const struct display *d, const json_t *job)
{
    const json_t *waits = json_object_get(job, "waits");
    if (!job_waits_for_step(slice_str(json_text(waits, "reason"))))
        return false;
    print_clock_and_event_word(d->cli, "waiting");
    fputs(json_text(job, "kind"), stdout);
    print_truncated_reason(json_text(waits, "text"));
    print_job_link(d, slice_str(json_text(job, "id")));
    return true;
}

/* `job` is NULL if it is not known. */
static void print_job_event(const struct display *d, const char *word, const json_t *event,
                            const json_t *job)
{
    const json_t *attempt = find_attempt_of_event(job, event),
                 *attempts = json_object_get(job, "attempts");
    bool last = attempt && attempt == json_array_get(attempts, json_array_size(attempts) - 1);
    bool failed = strcmp(word, "failed") == 0, parked = strcmp(word, "parked") == 0;
    bool snoozed = strcmp(word, "snoozed") == 0;
    json_int_t number = json_integer_value(json_object_get(event, "attempt"));
    /* The next attempt may have failed too, within the event's millisecond. */
    if (failed && number < json_integer_value(json_object_get(job, "failures")))
        last = false;
    if (failed && last && strcmp(json_text(job, "state"), "parked") == 0)
        return; /* The "parked" event follows, and gets the line. */
    if (snoozed && last && print_if_waiting_for_step(d, job))
        return;
    print_clock_and_event_word(d->cli, word);
    fputs(json_text(event, "kind"), stdout);
    if (strcmp(word, "completed") == 0)
        print_time_between(" in ", time_field_ms(job, "started_at"),
                           time_field_ms(job, "finished_at"));
    if (failed || snoozed || number > 1)
        printf(", attempt %" JSON_INTEGER_FORMAT, number);
    if ((failed || snoozed) && last)
        print_time_between(", next in ", time_field_ms(attempt, "ended_at"),
                           time_field_ms(job, "run_at"));
    if (failed || parked || strcmp(json_text(event, "code"), "discarded") == 0)
        print_error(event, failed ? attempt : json_object_get(job, "error"));
    print_job_link(d, slice_str(json_text(event, "id")));
}

static void print_kind_without_worker(void *user, const char *queue, const char *kind)
{
    const struct display *d = user;
    struct muster_filter first = {.state = "ready", .queue = queue, .kind = kind, .limit = 1};
    const struct client_search search = {.preview = CLI_SHORT_PREVIEW};
    muster_reply_t *reply = NULL;
    struct slice id = SLICE_EMPTY;
    do {
        muster_reply_destroy(&reply);
        if (client_list(d->cli->client, &first, &search, 0, MUSTER_DEFAULT_TIMEOUT, &reply))
            break;
        id = field_text(field_first_entry(reply), "id");
    } while (!id.len && muster_reply_more(reply, &first.after));
    print_clock_and_event_word(d->cli, "waiting");
    printf(WAITING_JOBS_FORMAT, kind, queue);
    if (id.len)
        print_job_link(d, id);
    else
        putchar('\n');
    muster_reply_destroy(&reply);
}

/* Prints that a schedule skips runs, once for each earlier job that blocks it. That job's kind is
 * shown, which may no longer be the schedule's. */
static void print_skipped_schedule(const struct display *d, const json_t *event, const json_t *job)
{
    const char *schedule = json_text(event, "schedule"), *id = json_text(event, "id");
    if (strcmp(json_text(event, "code"), "overlap") != 0 || !*json_text(job, "kind") ||
        strcmp(json_text(d->blockers, schedule), id) == 0)
        return;
    (void)json_object_set_new(d->blockers, schedule, json_string(id));
    print_clock_and_event_word(d->cli, "skipped");
    printf("schedule %s: no new runs until its earlier job (%s) ends or you cancel it", schedule,
           json_text(job, "kind"));
    print_job_link(d, slice_str(id));
}

static void fetch_job_and_print_event(const struct display *d, const char *word,
                                      const json_t *event)
{
    muster_reply_t *reply = NULL;
    json_t *job = NULL;
    uint64_t id;
    /* When many jobs complete, their durations are left out, to keep up. */
    bool behind = strcmp(word, "completed") == 0 &&
                  clock_wall_ms() > time_field_ms(event, "time") + BEHIND_MS;
    if (!behind && muster_id_parse(json_text(event, "id"), &id) == 0 &&
        cli_get_previews(d->cli, &id, 1, MUSTER_DEFAULT_TIMEOUT, &reply) == 0)
        job = msgpack_to_jansson(field_first_entry(reply));
    if (strcmp(word, "skipped") == 0)
        print_skipped_schedule(d, event, job);
    else
        print_job_event(d, word, event, job);
    json_decref(job);
    muster_reply_destroy(&reply);
}

static void on_events(void *user, struct slice topic, const struct msg_events *events)
{
    struct display *d = user;
    char word[WORD_BYTES];
    if (slice_is(topic, TICK_TOPIC)) {
        if (!*d->code_broken)
            waiting_jobs_report_unserved_kinds(&d->waiting, d->cli, print_kind_without_worker, d);
        return;
    }
    extract_event_word(topic, word);
    if (events->elided) {
        print_clock_and_event_word(d->cli, word);
        printf("%" PRIu64 " jobs, too many to show  %s/jobs\n", events->count, d->url);
        return;
    }
    json_t *items = msgpack_to_jansson(events->items), *event;
    size_t index;
    json_array_foreach(items, index, event) fetch_job_and_print_event(d, word, event);
    json_decref(items);
}

static void print_ready_marker(void *user)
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
        .on_live = print_ready_marker,
        .on_events = on_events,
        .user = &d};
    (void)setvbuf(stdout, NULL, _IOLBF, 0);
    int status = cli_open(cli);
    status = status ? status : monitor_run(cli, &options);
    waiting_jobs_fini(&d.waiting);
    json_decref(d.blockers);
    return status;
}
