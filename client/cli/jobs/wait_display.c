/* wait_display.c: polls the jobs that a command waits for, and prints what has changed. */
#include "client/cli/jobs/wait_display.h"

#include <inttypes.h>
#include <jansson.h>
#include <string.h>

#include "client/cli/jobs/jobs.h"
#include "client/cli/term/job_progress.h"
#include "client/cli/term/table.h"
#include "client/lib/client.h"
#include "client/lib/reply_fields.h"
#include "proto/base/compare.h"
#include "proto/base/os/clock.h"
#include "proto/base/text/text.h"
#include "proto/json/json.h"

#define BYTES_PER_MS 1024 /* large answers are requested less often */

void wait_display_begin(struct wait_display *w, const struct cli *cli, size_t total)
{
    *w = (struct wait_display){.cli = cli,
                               .total = total,
                               .pause_ms = WAIT_DISPLAY_POLL_MS,
                               .grace_ms = CLIENT_WAIT_GRACE_MS};
    progress_begin(&w->line, true, 0, clock_ms());
}

bool wait_display_is_shown(const struct wait_display *w)
{
    return w->line.shown;
}

bool wait_display_needs_polling(const struct wait_display *w)
{
    return w->line.shown || w->cli->json || w->warns_of_no_worker;
}

void wait_display_end(struct wait_display *w)
{
    progress_clear(&w->line);
}

/* Writes why a job is not running, or "" if it does not wait. */
static void format_wait_reason(struct slice job, char *text, size_t size)
{
    static const struct {
        const char *reason, *words, *key, *then, *other_key;
    } rows[] = {
        {"scheduled", "not before ", "run_at", "", ""},
        {"paused", "queue ", "queue", " is paused", ""},
        {"no_worker", "no worker handles ", "kind", " in queue ", "queue"},
        /* A job alternates between these two reasons, so they share a text. */
        {"no_credit", "the workers that handle ", "kind", " are busy", ""},
        {"behind", "the workers that handle ", "kind", " are busy", ""},
    };
    struct slice waits = field_value(job, "waits"), reason = field_text(waits, "reason");
    (void)snprintf(text, size, "%.*s", SLICE_FMT(field_text(waits, "text")));
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++)
        if (slice_is(reason, rows[i].reason))
            (void)snprintf(text, size, "%s%.*s%s%.*s", rows[i].words,
                           SLICE_FMT(field_text(job, rows[i].key)), rows[i].then,
                           SLICE_FMT(field_text(job, rows[i].other_key)));
}

static bool waits_for_retry(struct slice job)
{
    return slice_is(field_text(field_value(job, "waits"), "reason"), "retry");
}

/* ---- one job ---- */

static void print_job_line(struct slice job, const char *text)
{
    char line[1600];
    (void)snprintf(line, sizeof line, "%.*s %s", SLICE_FMT(field_text(job, "id")), text);
    cli_put(stderr, line, "");
    (void)fputc('\n', stderr);
}

/* Writes a text such as "; next attempt in 14.5s", according to this machine's clock. */
static void format_next_attempt(struct slice job, char *text, size_t size)
{
    char at[40], left[32];
    uint64_t at_ms, now_ms = clock_wall_ms();
    (void)snprintf(at, sizeof at, "%.*s", SLICE_FMT(field_text(job, "run_at")));
    if (time_parse(at, &at_ms) || at_ms <= now_ms) {
        (void)snprintf(text, size, "; next attempt now");
        return;
    }
    table_duration(left, sizeof left, (double)(at_ms - now_ms));
    (void)snprintf(text, size, "; next attempt in %s", left);
}

static void print_attempt_outcome(struct slice job, const json_t *attempt, bool last)
{
    char text[1400], next[64] = "";
    const char *outcome = json_text(attempt, "outcome");
    const char *code = json_text(attempt, "code"), *message = json_text(attempt, "message");
    if (strcmp(code, outcome) == 0)
        code = "";
    if (last && waits_for_retry(job))
        format_next_attempt(job, next, sizeof next);
    (void)snprintf(text, sizeof text, "attempt %" JSON_INTEGER_FORMAT " %s%s%s%s%s%s",
                   json_integer_value(json_object_get(attempt, "attempt")), outcome,
                   *code ? ": " : "", code, *message ? ": " : "", message, next);
    print_job_line(job, text);
}

/* Whether an earlier poll has handled this attempt. Its start alone does not tell, because a retry
 * can start in the same millisecond. */
static bool is_known_attempt(const struct wait_display *w, const char *begun, int64_t number)
{
    int order = strcmp(begun, w->newest);
    return order < 0 || (order == 0 && number <= w->newest_attempt);
}

/* Prints the attempts that have ended since the last poll, except for a completed one, whose result
 * says enough. */
static void print_new_attempts(struct wait_display *w, struct slice job)
{
    json_t *attempts = msgpack_to_jansson(field_value(job, "attempts"));
    size_t count = json_array_size(attempts);
    for (size_t i = 0; i < count; i++) {
        const json_t *attempt = json_array_get(attempts, i);
        const char *begun = json_text(attempt, "started_at");
        int64_t number = json_integer_value(json_object_get(attempt, "attempt"));
        if (!*json_text(attempt, "ended_at") || is_known_attempt(w, begun, number))
            continue;
        bool news = w->since_submit || i + 1 == count;
        if (news && strcmp(json_text(attempt, "outcome"), "completed") != 0)
            print_attempt_outcome(job, attempt, i + 1 == count);
        (void)snprintf(w->newest, sizeof w->newest, "%s", begun);
        w->newest_attempt = number;
    }
    w->since_submit = true; /* from now on, all attempts are new */
    json_decref(attempts);
}

/* Draws a progress bar below the other output, if the run has reported any. */
static void draw_progress(struct wait_display *w, struct slice job)
{
    char text[JOB_PROGRESS_TEXT_BYTES];
    json_t *tree = msgpack_to_jansson(job);
    job_progress_format(tree, clock_wall_ms(), text);
    json_decref(tree);
    if (*text && field_job_state(job) == JOB_RUNNING)
        progress_line(&w->line, text, clock_ms());
}

static void show_single_job(struct wait_display *w, struct slice job)
{
    char text[720] = "", reason[700], gist[sizeof w->last_state];
    struct slice waits = field_value(job, "waits");
    enum job_state state = field_job_state(job);
    progress_clear(&w->line);
    print_new_attempts(w, job);
    format_wait_reason(job, reason, sizeof reason);
    if (state == JOB_RUNNING)
        (void)snprintf(text, sizeof text, "running on %.*s", SLICE_FMT(field_text(job, "worker")));
    else if (*reason && !waits_for_retry(job)) /* A retry was reported with the failed attempt. */
        (void)snprintf(text, sizeof text, "waiting: %s", reason);
    (void)snprintf(gist, sizeof gist, "%.150s", text);
    /* The numbers in this text change all the time, so only the reason is compared. */
    if (job_is_held_back(field_text(waits, "reason")))
        (void)snprintf(gist, sizeof gist, "%.*s", SLICE_FMT(field_text(waits, "reason")));
    if (*text && strcmp(gist, w->last_state) != 0)
        print_job_line(job, text);
    memcpy(w->last_state, gist, sizeof gist);
    draw_progress(w, job);
}

/* ---- several ---- */

/* Whether the job's broker does not answer. */
static bool has_no_broker_error(struct slice job)
{
    return slice_is(field_text(field_value(job, "error"), "code"), err_code(MUSTER_ENOBROKER));
}

/* Whether the job waits for something other than a free worker, so that people should be told
 * why. */
static bool has_notable_wait_reason(struct slice job)
{
    struct slice reason = field_text(field_value(job, "waits"), "reason");
    return slice_is(reason, "no_worker") || slice_is(reason, "paused") ||
           job_waits_for_step(reason) || (job_is_held_back(reason) && !slice_is(reason, "turn"));
}

void wait_display_format_stall_reason(struct slice job, char *text, size_t size)
{
    char next[64];
    *text = '\0';
    if (has_notable_wait_reason(job)) {
        format_wait_reason(job, text, size);
    } else if (waits_for_retry(job)) {
        format_next_attempt(job, next, sizeof next);
        (void)snprintf(text, size, "%.*s failed%s", SLICE_FMT(field_text(job, "id")), next);
    }
}

static void show_job_counts(struct wait_display *w, struct field_list jobs)
{
    uint64_t ended = w->ended, running = 0, failed = 0, waiting = 0;
    char line[400], why[160] = "";
    struct slice job;
    while (field_list_next(&jobs, &job)) {
        enum job_state state = field_job_state(job);
        bool retried = waits_for_retry(job);
        if (state >= JOB_COMPLETED && !has_no_broker_error(job))
            ended++;
        if (state == JOB_RUNNING)
            running++;
        if (retried)
            failed++;
        else if (state < JOB_RUNNING)
            waiting++;
        if (!*why && has_notable_wait_reason(job))
            format_wait_reason(job, why, sizeof why);
    }
    (void)snprintf(line, sizeof line,
                   "%" PRIu64 " of %zu ended, %" PRIu64 " running, %" PRIu64
                   " to be retried, %" PRIu64 " waiting%s%s",
                   ended, w->total, running, failed, waiting, *why ? ": " : "", why);
    progress_line(&w->line, line, clock_ms());
}

/* ---- for programs ---- */

/* Prints {"id": ..., "progress": {...}} if the job has reported progress after the time `since`. */
static void print_progress_json_if_newer(const json_t *job, const char *since, char newest[40])
{
    const json_t *progress = json_object_get(job, "progress");
    const char *at = json_text(progress, "at");
    if (strcmp(at, since) <= 0)
        return;
    if (strcmp(at, newest) > 0)
        (void)snprintf(newest, 40, "%s", at);
    cli_print_tree(stderr,
                   json_pack("{s:O,s:O}", "id", json_object_get(job, "id"), "progress", progress));
}

/* Prints a line of JSON for each job that has reported progress since the last poll. */
static void print_new_progress_json(struct wait_display *w, struct field_list jobs)
{
    char since[sizeof w->newest];
    struct slice job;
    memcpy(since, w->newest, sizeof since);
    while (field_list_next(&jobs, &job)) {
        json_t *tree = msgpack_to_jansson(job);
        print_progress_json_if_newer(tree, since, w->newest);
        json_decref(tree);
    }
}

/* ---- both ---- */

static void show_broker_unreachable(struct wait_display *w)
{
    char absence[CLI_ABSENCE_BYTES], text[sizeof w->last_state];
    cli_put_absence(w->cli, w->cli->broker, absence);
    (void)snprintf(text, sizeof text, "%.140s; waiting", absence);
    if (w->total > 1)
        progress_line(&w->line, text, clock_ms());
    else if (strcmp(text, w->last_state) != 0) {
        progress_clear(&w->line);
        fprintf(stderr, "muster: %s\n", text);
    }
    (void)snprintf(w->last_state, sizeof w->last_state, "%s", text);
}

static void warn_once_of_no_worker(struct wait_display *w, struct slice job)
{
    if (!slice_is(field_text(field_value(job, "waits"), "reason"), "no_worker"))
        return;
    format_wait_reason(job, w->last_state, sizeof w->last_state);
    cli_remark(w->cli, "job %.*s is waiting: %s", SLICE_FMT(field_text(job, "id")), w->last_state);
    w->warns_of_no_worker = false;
}

void wait_display_show_polled_jobs(struct wait_display *w, const muster_reply_t *reply)
{
    if (w->warns_of_no_worker && !wait_display_is_shown(w))
        warn_once_of_no_worker(w, field_first_entry(reply));
    if (!wait_display_is_shown(w) && !w->cli->json)
        return;
    struct field_list jobs = field_list_of(reply);
    w->pause_ms = WAIT_DISPLAY_POLL_MS + jobs.left.len / BYTES_PER_MS;
    if (!wait_display_is_shown(w))
        print_new_progress_json(w, jobs);
    else if (!reply)
        show_broker_unreachable(w);
    else if (w->total > 1)
        show_job_counts(w, jobs);
    else if (jobs.count)
        show_single_job(w, field_first_entry(reply));
}

/* Waits until `poll_ms`, as part of a wait that ends at `until_ms`. */
static int poll_jobs(struct wait_display *w, const uint64_t *ids, size_t count, uint64_t poll_ms,
                     uint64_t until_ms, muster_reply_t **ret_reply)
{
    struct deadline deadline = {
        .until_ms = poll_ms, .extend_until_ms = until_ms, .ends_if_locked_out = true};
    uint64_t most_grace_ms = until_ms > poll_ms ? until_ms - poll_ms : 0;
    uint64_t grace_ms = max_u64(min_u64(w->grace_ms, most_grace_ms), CLIENT_WAIT_GRACE_MS);
    int error =
        client_wait_for_jobs(w->cli->client, ids, count, w->preview, deadline, grace_ms, ret_reply);
    /* A broker that is connected, but always needs longer, would never get an answer through. */
    if (error == MUSTER_ETIMEOUT && !*ret_reply)
        w->grace_ms = min_u64(2 * w->grace_ms, CLIENT_PATIENCE_MS);
    return error;
}

int wait_display_await_jobs(struct wait_display *w, const uint64_t *ids, size_t count,
                            uint64_t timeout_ms, muster_reply_t **ret_reply)
{
    uint64_t begun_ms = clock_ms(), passed_ms = 0;
    uint64_t until_ms = client_until(timeout_ms);
    while (wait_display_needs_polling(w) && timeout_ms - passed_ms > w->pause_ms) {
        uint64_t poll_ms = clock_ms() + w->pause_ms;
        int error = poll_jobs(w, ids, count, poll_ms, until_ms, ret_reply);
        bool refused = *muster_reply_code(*ret_reply) != '\0';
        /* The wait has succeeded, or has failed for another reason than its timeout. */
        if (!error || refused || clock_ms() < poll_ms) {
            wait_display_end(w);
            w->ended += error ? 0 : count;
            return error;
        }
        wait_display_show_polled_jobs(w, *ret_reply);
        muster_reply_destroy(ret_reply);
        passed_ms = clock_ms() - begun_ms;
        passed_ms = passed_ms < timeout_ms ? passed_ms : timeout_ms;
    }
    struct deadline deadline = client_deadline(timeout_ms - passed_ms);
    deadline.ends_if_locked_out = true;
    int error = client_wait_for_jobs(w->cli->client, ids, count, w->preview, deadline,
                                     CLIENT_WAIT_GRACE_MS, ret_reply);
    progress_clear(&w->line);
    w->ended += error ? 0 : count;
    return error;
}
