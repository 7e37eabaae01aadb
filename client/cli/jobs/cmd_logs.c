/* cmd_logs.c: the command `logs`, which prints a job's log, and can follow it. Each request names
 * the offset to continue from, so the broker stores nothing about the reader. */
#include <inttypes.h>
#include <jansson.h>
#include <stdio.h>

#include "client/cli/commands.h"
#include "client/cli/jobs/jobs.h"
#include "client/lib/client.h"
#include "client/lib/log_part.h"
#include "client/lib/reply_fields.h"
#include "proto/base/os/clock.h"
#include "proto/base/text/utf8.h"

#define HOLD_MS       20000u /* how long the broker may hold a request until there is news */
#define SLACK_MS      10000u /* how much longer to wait before a broker counts as absent */
#define FULL_PAUSE_MS 20u    /* after a full answer; if a job logs faster, parts are missed */
#define PAUSE_MS      100u
#define IDLE_MIN_MS   50u /* the first pause after an answer without news; it doubles */
#define IDLE_MAX_MS   1000u
#define GAPS_MS       10000u /* gaps that follow each other more quickly are reported together */
#define ASK_AGAIN     (-1)   /* is returned instead of an exit status */

struct logs_values {
    bool follow;
    struct option_number attempt;
};

static const struct option_row rows[] = {
    {"follow", OPTION_FLAG, NULL, "keep printing until the job ends (also -f)",
     offsetof(struct logs_values, follow), 0, 0},
    {"attempt", OPTION_COUNT, "N", "print this attempt's log (numbered as in muster show)",
     offsetof(struct logs_values, attempt), 1, UINT32_MAX},
    {0},
};

struct log_reader {
    const struct cli *cli;
    const char *id_text; /* the job's ID as it was typed */
    uint64_t id, until_ms;
    bool follow, one_attempt; /* `one_attempt`: --attempt was given */
    uint32_t attempt;         /* 0 means the newest attempt */
    uint64_t known;           /* how many bytes of the attempt's log have been received */
    uint64_t missed;          /* bytes that were missed and not yet reported */
    uint64_t gaps_ms;         /* when gaps were last reported to people */
    uint64_t idle_ms;
    bool waits, absent; /* whether waiting for a run, or for the broker, has been reported */
    struct buf text;    /* not printed yet: an incomplete line, or without --follow everything */
};

static bool has_job_ended(const struct log_part *p)
{
    return p->state >= JOB_COMPLETED;
}

/* ---- output ---- */

static void print_sanitized_lines(struct slice text)
{
    struct buf clean;
    buf_init(&clean, SIZE_MAX / 2);
    if (!utf8_mend(text, &clean) && !buf_append(&clean, "", 1))
        cli_put(stdout, (const char *)clean.data, "\t\n");
    if (text.data[text.len - 1] != '\n')
        (void)putchar('\n');
    buf_fini(&clean);
}

static void print_part_as_json(const struct log_reader *r, const struct log_part *p,
                               struct slice text)
{
    struct buf clean;
    buf_init(&clean, SIZE_MAX / 2);
    (void)utf8_mend(text, &clean);
    json_t *object = json_pack("{s:s, s:s, s:I, s:s#, s:I, s:s%}", "id", r->id_text, "state",
                               job_state_name(p->state), "attempt", (json_int_t)p->attempt,
                               "outcome", p->outcome.len ? (const char *)p->outcome.data : "",
                               (int)p->outcome.len, "missed", (json_int_t)r->missed, "log",
                               clean.len ? (const char *)clean.data : "", clean.len);
    if (!p->attempt)
        (void)json_object_set_new(object, "attempt", json_null());
    if (!p->outcome.len)
        (void)json_object_set_new(object, "outcome", json_null());
    cli_print_tree(stdout, object);
    buf_fini(&clean);
}

static void print_and_drop_buffered_bytes(struct log_reader *r, const struct log_part *p,
                                          size_t len)
{
    struct slice text = slice_of(r->text.data, len);
    if (r->cli->json)
        print_part_as_json(r, p, text);
    else if (len)
        print_sanitized_lines(text);
    r->missed = r->cli->json ? 0 : r->missed;
    if (len)
        memmove(r->text.data, r->text.data + len, r->text.len - len);
    r->text.len -= len;
    (void)fflush(stdout);
}

/* Prints the complete lines that have been collected. With `all`, an incomplete last line is
 * printed, too. */
static void flush_lines(struct log_reader *r, const struct log_part *p, bool all)
{
    const uint8_t *end = r->text.len ? memrchr(r->text.data, '\n', r->text.len) : NULL;
    size_t len = end ? (size_t)(end - r->text.data) + 1 : 0;
    if (all)
        len = r->text.len;
    else if (r->text.len > LOG_LAST_BYTES)
        len = r->text.len - utf8_cut_at_end(buf_slice(&r->text));
    if (len || (all && r->cli->json))
        print_and_drop_buffered_bytes(r, p, len);
}

/* Returns how many bytes to skip at the start of a log whose beginning is missing: the incomplete
 * first line or, if that would leave little, only the incomplete first character. */
static size_t partial_first_line_length(const struct log_reader *r, struct slice log)
{
    const uint8_t *end = memchr(log.data, '\n', log.len);
    size_t len = end ? (size_t)(end - log.data) + 1 : 0;
    return len && (r->known || len <= log.len / 2) ? len : utf8_cut_at_start(log);
}

/* Whether a finished log has exactly the size to which logs are truncated, so that an unknown
 * amount may be missing before it. */
static bool may_be_truncated(const struct log_reader *r, const struct log_part *p)
{
    return !r->known && !p->offset && p->outcome.len &&
           (p->log.len == LOG_LAST_BYTES || (r->one_attempt && p->log.len == LOG_EARLIER_BYTES));
}

/* Reports missed bytes to people, at most once in GAPS_MS unless `now` is set. */
static void report_missed_bytes(struct log_reader *r, bool now)
{
    uint64_t at_ms = clock_ms();
    if (r->cli->json || !r->missed || (!now && r->gaps_ms && at_ms - r->gaps_ms < GAPS_MS))
        return;
    cli_remark(r->cli, "... %" PRIu64 " bytes are missing", r->missed);
    r->missed = 0;
    r->gaps_ms = at_ms;
}

/* Accounts for a gap before this part, whose bytes the worker or the store no longer has. The
 * incomplete line after the gap also counts as missing; the result is its length. */
static size_t account_for_missing_bytes(struct log_reader *r, const struct log_part *p)
{
    uint64_t missed = p->offset > r->known ? p->offset - r->known : 0;
    if (!p->log.len || (!missed && !may_be_truncated(r, p)))
        return 0;
    size_t cut = partial_first_line_length(r, p->log);
    /* The rest of this character is in the gap. */
    size_t begun = utf8_cut_at_end(buf_slice(&r->text));
    r->text.len -= begun;
    missed += begun;
    if (r->known)
        flush_lines(r, p, true);
    if (r->known || r->cli->json)
        r->missed += missed + cut;
    else if (missed)
        cli_remark(r->cli, "the first %" PRIu64 " bytes are no longer kept", missed + cut);
    else
        cli_remark(r->cli, "only the last %zu bytes of this log are kept", p->log.len);
    report_missed_bytes(r, false);
    return cut;
}

static void append_log_part(struct log_reader *r, const struct log_part *p)
{
    size_t cut = account_for_missing_bytes(r, p);
    (void)buf_append(&r->text, p->log.data + cut, p->log.len - cut);
    if (p->log.len)
        r->known = p->offset + p->log.len;
    if (r->follow && !p->outcome.len)
        flush_lines(r, p, false);
}

/* ---- asking ---- */

static uint64_t ms_until_deadline(const struct log_reader *r)
{
    uint64_t now = clock_ms();
    return r->until_ms > now ? r->until_ms - now : 0;
}

static void sleep_within_deadline(const struct log_reader *r, uint64_t ms)
{
    uint64_t left = ms_until_deadline(r);
    clock_sleep_ms(ms < left ? ms : left);
}

static bool uses_default_timeout(const struct log_reader *r)
{
    return !r->follow && !r->cli->timeout.given;
}

static bool is_no_answer_error(int error)
{
    return error == MUSTER_ENOBROKER || error == MUSTER_ETIMEOUT;
}

/* Fetches the next part of the log. With --follow, it waits for a broker that cannot be reached,
 * and returns MUSTER_ETIMEOUT only when all the time is up. Returns 0 or an error. */
static int fetch_log_part(struct log_reader *r, muster_reply_t **ret_reply)
{
    struct log_place place = {.id = r->id, .attempt = r->attempt, .offset = r->known};
    int error;
    if (uses_default_timeout(r))
        return client_log(r->cli->client, &place, MUSTER_DEFAULT_TIMEOUT, ret_reply);
    for (;;) {
        uint64_t left = ms_until_deadline(r), hold = left < HOLD_MS ? left : HOLD_MS;
        uint64_t most = r->follow && hold + SLACK_MS < left ? hold + SLACK_MS : left;
        place.hold_ms = r->follow ? (uint32_t)hold : 0;
        error = client_log(r->cli->client, &place, most, ret_reply);
        if (!r->follow || !is_no_answer_error(error) || *ret_reply || !ms_until_deadline(r))
            return error;
        char absence[CLI_ABSENCE_BYTES];
        cli_put_absence(r->cli, r->cli->broker, absence);
        if (!r->absent)
            cli_remark(r->cli, "%s; waiting", absence);
        r->absent = true;
    }
}

/* Returns the exit status of --follow, and reports a job that has ended without completing. */
static int follow_exit_status(const struct log_reader *r, const struct log_part *p)
{
    if (p->state == JOB_COMPLETED || !has_job_ended(p))
        return EXIT_DONE;
    cli_remark(r->cli, "job %s is %s", r->id_text, job_state_name(p->state));
    return EXIT_JOBS;
}

/* Handles an answer that says that the attempt does not exist, or not yet. Returns the exit status
 * or ASK_AGAIN. */
static int on_missing_attempt(struct log_reader *r, const struct log_part *p)
{
    if (p->state == JOB_RUNNING && !r->one_attempt) { /* The run has only just started. */
        sleep_within_deadline(r, IDLE_MIN_MS);
        return ASK_AGAIN;
    }
    if (r->one_attempt)
        return cli_error(r->cli, MUSTER_ENOTFOUND, "job %s has no attempt %" PRIu32, r->id_text,
                         r->attempt);
    if (has_job_ended(p) && r->follow)
        return follow_exit_status(r, p);
    if (!r->follow) {
        if (!r->cli->json)
            cli_remark(r->cli, "job %s is %s and has logged nothing", r->id_text,
                       job_state_name(p->state));
        flush_lines(r, p, true);
        return EXIT_DONE;
    }
    if (!r->known && !r->waits)
        cli_remark(r->cli, "job %s is %s; waiting for its next run", r->id_text,
                   job_state_name(p->state));
    r->waits = true;
    /* Asking for the newest could skip an attempt that ends between two requests. */
    r->attempt = r->attempt ? r->attempt : 1;
    sleep_within_deadline(r, IDLE_MAX_MS);
    return ASK_AGAIN;
}

/* Explains why nothing is printed for this attempt. */
static void explain_empty_log(const struct log_reader *r, const struct log_part *p)
{
    const char *why = !p->outcome.len                ? "is running but has not logged anything yet"
                      : slice_is(p->outcome, "lost") ? "has no log because its worker was lost"
                                                     : "has logged nothing";
    if (!r->known && !r->cli->json)
        cli_remark(r->cli, "attempt %" PRIu32 " of job %s %s", p->attempt, r->id_text, why);
}

/* Handles the last part of the log of an attempt that is over. */
static int on_ended_attempt(struct log_reader *r, const struct log_part *p)
{
    if (!r->follow || r->one_attempt)
        explain_empty_log(r, p);
    flush_lines(r, p, true);
    report_missed_bytes(r, true);
    if (!r->follow)
        return EXIT_DONE;
    if (r->one_attempt)
        return follow_exit_status(r, p);
    if (!has_job_ended(p))
        cli_remark(r->cli, "attempt %" PRIu32 " ended (%.*s); waiting for the next attempt",
                   p->attempt, SLICE_FMT(p->outcome));
    r->waits = true; /* Even a job that has ended may have later attempts. */
    r->attempt = p->attempt + 1;
    r->known = 0;
    return ASK_AGAIN;
}

static int on_running_attempt(struct log_reader *r, const struct log_part *p)
{
    bool full = p->log.len >= LOG_PART_BYTES; /* there is more */
    r->waits = false;
    r->attempt = p->attempt;
    if (!r->follow && (!full || r->text.len >= LOG_LAST_BYTES)) {
        explain_empty_log(r, p);
        flush_lines(r, p, true);
        return EXIT_DONE;
    }
    report_missed_bytes(r, !p->log.len);
    if (p->log.len)
        r->idle_ms = IDLE_MIN_MS;
    sleep_within_deadline(r, full ? FULL_PAUSE_MS : p->log.len ? PAUSE_MS : r->idle_ms);
    if (!p->log.len && r->idle_ms < IDLE_MAX_MS)
        r->idle_ms *= 2;
    return ASK_AGAIN;
}

/* Returns the exit status or ASK_AGAIN. */
static int on_log_part(struct log_reader *r, const struct log_part *p)
{
    bool earlier =
        r->follow && !r->one_attempt && !r->attempt && p->outcome.len && !has_job_ended(p);
    if (p->state == JOB_STATE_COUNT)
        return cli_unreadable(r->cli);
    if (earlier) { /* To follow a waiting job means to wait for its next run. */
        r->attempt = p->attempt + 1;
        return ASK_AGAIN;
    }
    if (!p->attempt)
        return on_missing_attempt(r, p);
    append_log_part(r, p);
    return p->outcome.len ? on_ended_attempt(r, p) : on_running_attempt(r, p);
}

static int fetch_and_print_log(struct log_reader *r)
{
    int status = ASK_AGAIN;
    while (status == ASK_AGAIN) {
        muster_reply_t *reply;
        int error = fetch_log_part(r, &reply);
        if (error == MUSTER_ENOTFOUND || error == MUSTER_EGONE)
            status = cli_error(r->cli, error, "job %s: %s", r->id_text, jobs_error_text(error));
        else if (error && !(r->follow && error == MUSTER_ETIMEOUT))
            status = cli_reply_error(r->cli, error, reply, r->id_text);
        else if (!error) {
            struct log_part p = log_part_parse(reply_body(reply));
            r->absent = false;
            if (p.log.len && uses_default_timeout(r))
                r->until_ms = client_until(MUSTER_DEFAULT_TIMEOUT);
            status = on_log_part(r, &p);
        }
        muster_reply_destroy(&reply);
        if (status == ASK_AGAIN && !ms_until_deadline(r))
            status = cli_error(r->cli, MUSTER_ETIMEOUT, "timed out waiting for job %s to finish",
                               r->id_text);
    }
    report_missed_bytes(r, true);
    return status;
}

static int run_logs(struct cli *cli, const void *values, char **args, int count)
{
    const struct logs_values *v = values;
    struct log_reader r = {.cli = cli,
                           .id_text = args[0],
                           .follow = v->follow,
                           .one_attempt = v->attempt.given,
                           .attempt = (uint32_t)v->attempt.value,
                           .idle_ms = IDLE_MIN_MS};
    uint64_t *ids;
    int status = cli_ids(cli, "logs", args, count, &ids);
    if (status)
        return status;
    r.id = ids[0];
    free(ids);
    status = cli_open(cli);
    if (status)
        return status;
    r.until_ms = client_until(v->follow ? cli_wait_ms(cli) : cli_timeout_ms(cli));
    buf_init(&r.text, SIZE_MAX / 2);
    status = fetch_and_print_log(&r);
    buf_fini(&r.text);
    return status;
}

const struct cli_command cmd_logs = {
    .rows = rows,
    .values_size = sizeof(struct logs_values),
    .min_args = 1,
    .max_args = 1,
    .run = run_logs,
    .details = "Shows the last 64 KiB of the latest attempt's log, even while it is running.\n"
               "With --follow, the command continues through all attempts until the job ends, and\n"
               "exits with 1 if the job did not complete. If the job logs faster than the output\n"
               "is read, the command reports how much was skipped.",
};
