/* cmd_logs.c: logs: prints what a job has logged, and follows it. Each question asks for what comes
 * after the bytes that are known, so the broker stores nothing about the reader. */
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

#define HOLD_MS       20000u
#define SLACK_MS      10000u /* in addition to that, before we report a silent broker */
#define FULL_PAUSE_MS 20u    /* between questions; if a job logs faster, parts are missed */
#define PAUSE_MS      100u
#define IDLE_LEAST_MS 50u /* if an answer without news comes early; it grows */
#define IDLE_MOST_MS  1000u
#define GAPS_MS       10000u /* gaps that follow each other more quickly are reported together */

struct logs_values {
    bool follow;
    struct option_number attempt;
};

static const struct option_row rows[] = {
    {"follow", OPTION_FLAG, NULL, "continue until the job has ended",
     offsetof(struct logs_values, follow), 0, 0},
    {"attempt", OPTION_COUNT, "N", "log of this attempt, numbered as in muster show",
     offsetof(struct logs_values, attempt), 1, UINT32_MAX},
    {0},
};

struct reading {
    const struct cli *cli;
    const char *word; /* the id */
    uint64_t id, until_ms;
    bool follow, only; /* only: a single attempt that was given */
    uint32_t attempt;  /* 0: the newest */
    uint64_t known;    /* number of known bytes of its log */
    uint64_t missed;   /* not reported yet */
    uint64_t gaps_ms;  /* when gaps were last reported to people */
    uint64_t idle_ms;
    bool waits, absent; /* already reported */
    struct buf text;    /* not printed yet: an incomplete line, or without --follow everything */
};

static bool ended(const struct log_part *p)
{
    return p->state >= JOB_COMPLETED;
}

/* ---- output ---- */

static void print_lines(struct slice text)
{
    struct buf clean;
    buf_init(&clean, SIZE_MAX / 2);
    if (!utf8_mend(text, &clean) && !buf_append(&clean, "", 1))
        cli_put(stdout, (const char *)clean.data, "\t\n");
    if (text.data[text.len - 1] != '\n')
        (void)putchar('\n');
    buf_fini(&clean);
}

static void print_object(const struct reading *r, const struct log_part *p, struct slice text)
{
    struct buf clean;
    buf_init(&clean, SIZE_MAX / 2);
    (void)utf8_mend(text, &clean);
    json_t *object = json_pack("{s:s, s:s, s:I, s:s#, s:I, s:s%}", "id", r->word, "state",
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

static void tell(struct reading *r, const struct log_part *p, size_t len)
{
    struct slice text = slice_of(r->text.data, len);
    if (r->cli->json)
        print_object(r, p, text);
    else if (len)
        print_lines(text);
    r->missed = r->cli->json ? 0 : r->missed;
    if (len)
        memmove(r->text.data, r->text.data + len, r->text.len - len);
    r->text.len -= len;
    (void)fflush(stdout);
}

/* Prints the complete lines that have been collected; `all`: also the last one. */
static void flush(struct reading *r, const struct log_part *p, bool all)
{
    const uint8_t *end = r->text.len ? memrchr(r->text.data, '\n', r->text.len) : NULL;
    size_t len = end ? (size_t)(end - r->text.data) + 1 : 0;
    if (all)
        len = r->text.len;
    else if (r->text.len > LOG_LAST_BYTES)
        len = r->text.len - utf8_cut_at_end(buf_slice(&r->text));
    if (len || (all && r->cli->json))
        tell(r, p, len);
}

/* Returns the length of the incomplete line at the beginning of a cut log; only that of its
 * incomplete character if little would be left otherwise. */
static size_t rest_of_line(const struct reading *r, struct slice log)
{
    const uint8_t *end = memchr(log.data, '\n', log.len);
    size_t len = end ? (size_t)(end - log.data) + 1 : 0;
    return len && (r->known || len <= log.len / 2) ? len : utf8_cut_at_start(log);
}

/* Whether this much is kept of a log, and it is unknown how much came before. */
static bool is_cut(const struct reading *r, const struct log_part *p)
{
    return !r->known && !p->offset && p->outcome.len &&
           (p->log.len == LOG_LAST_BYTES || (r->only && p->log.len == LOG_EARLIER_BYTES));
}

/* Reports missed bytes to people, `now` or when it is time. */
static void tell_missed(struct reading *r, bool now)
{
    uint64_t at_ms = clock_ms();
    if (r->cli->json || !r->missed || (!now && r->gaps_ms && at_ms - r->gaps_ms < GAPS_MS))
        return;
    cli_remark(r->cli, "... %" PRIu64 " bytes are missing", r->missed);
    r->missed = 0;
    r->gaps_ms = at_ms;
}

/* The worker, or the store, no longer has these bytes. The line where the log continues also counts
 * as missing. Returns its length. */
static size_t tell_gap(struct reading *r, const struct log_part *p)
{
    uint64_t missed = p->offset > r->known ? p->offset - r->known : 0;
    if (!p->log.len || (!missed && !is_cut(r, p)))
        return 0;
    size_t cut = rest_of_line(r, p->log);
    size_t begun = utf8_cut_at_end(buf_slice(&r->text)); /* its rest is missing */
    r->text.len -= begun;
    missed += begun;
    if (r->known)
        flush(r, p, true);
    if (r->known || r->cli->json)
        r->missed += missed + cut;
    else if (missed)
        cli_remark(r->cli, "the first %" PRIu64 " bytes are no longer kept", missed + cut);
    else
        cli_remark(r->cli, "no more than the last %zu bytes are kept of this log", p->log.len);
    tell_missed(r, false);
    return cut;
}

static void take(struct reading *r, const struct log_part *p)
{
    size_t cut = tell_gap(r, p);
    (void)buf_append(&r->text, p->log.data + cut, p->log.len - cut);
    if (p->log.len)
        r->known = p->offset + p->log.len;
    if (r->follow && !p->outcome.len)
        flush(r, p, false);
}

/* ---- asking ---- */

static uint64_t left_ms(const struct reading *r)
{
    uint64_t now = clock_ms();
    return r->until_ms > now ? r->until_ms - now : 0;
}

static void rest(const struct reading *r, uint64_t ms)
{
    uint64_t left = left_ms(r);
    clock_sleep_ms(ms < left ? ms : left);
}

static bool is_away(int error)
{
    return error == MUSTER_ENOBROKER || error == MUSTER_ETIMEOUT;
}

/* Gets one answer. With --follow, waits for a broker that cannot be reached. Returns 0 or an error:
 * with --follow, MUSTER_ETIMEOUT only when the whole time is up. */
static int ask(struct reading *r, muster_reply_t **ret_reply)
{
    struct log_place place = {.id = r->id, .attempt = r->attempt, .offset = r->known};
    int error;
    for (;;) {
        uint64_t left = left_ms(r), hold = left < HOLD_MS ? left : HOLD_MS;
        uint64_t most = r->follow && hold + SLACK_MS < left ? hold + SLACK_MS : left;
        place.hold_ms = r->follow ? (uint32_t)hold : 0;
        error = client_log(r->cli->client, &place, most, ret_reply);
        if (!r->follow || !is_away(error) || *ret_reply || !left_ms(r))
            return error;
        char absence[CLI_ABSENCE_BYTES];
        cli_put_absence(r->cli, r->cli->broker, absence);
        if (!r->absent)
            cli_remark(r->cli, "%s; waiting", absence);
        r->absent = true;
    }
}

/* For somebody who has followed it. */
static int status_at_end(const struct reading *r, const struct log_part *p)
{
    if (p->state == JOB_COMPLETED || !ended(p))
        return EXIT_DONE;
    cli_remark(r->cli, "job %s is %s", r->word, job_state_name(p->state));
    return EXIT_JOBS;
}

/* The attempt does not exist, or not yet. Returns -1 to ask again. */
static int handle_missing(struct reading *r, const struct log_part *p)
{
    if (p->state == JOB_RUNNING && !r->only) { /* it has just started */
        rest(r, IDLE_LEAST_MS);
        return -1;
    }
    if (r->only)
        return cli_error(r->cli, MUSTER_ENOTFOUND, "job %s: there is no attempt %" PRIu32 " of it",
                         r->word, r->attempt);
    if (ended(p) && r->follow)
        return status_at_end(r, p);
    if (!r->follow) {
        if (!r->cli->json)
            cli_remark(r->cli, "job %s is %s and has logged nothing", r->word,
                       job_state_name(p->state));
        flush(r, p, true);
        return EXIT_DONE;
    }
    if (!r->known && !r->waits)
        cli_remark(r->cli, "job %s is %s; waiting for its next run", r->word,
                   job_state_name(p->state));
    r->waits = true;
    r->attempt = r->attempt ? r->attempt : 1; /* so that none is skipped while we look at others */
    rest(r, IDLE_MOST_MS);
    return -1;
}

/* Explains why nothing is printed for this attempt. */
static void explain_empty(const struct reading *r, const struct log_part *p)
{
    const char *why = !p->outcome.len                ? "runs, and has logged nothing yet"
                      : slice_is(p->outcome, "lost") ? "was lost with its worker, and its log too"
                                                     : "has logged nothing";
    if (!r->known && !r->cli->json)
        cli_remark(r->cli, "attempt %" PRIu32 " of job %s %s", p->attempt, r->word, why);
}

/* The attempt is over, and this was the rest of its log. */
static int look_at_end(struct reading *r, const struct log_part *p)
{
    if (!r->follow || r->only)
        explain_empty(r, p);
    flush(r, p, true);
    tell_missed(r, true);
    if (!r->follow)
        return EXIT_DONE;
    if (r->only)
        return status_at_end(r, p);
    if (!ended(p))
        cli_remark(r->cli, "attempt %" PRIu32 " is over (%.*s); waiting for the next", p->attempt,
                   SLICE_FMT(p->outcome));
    r->waits = true; /* for an ended job, there may be later attempts */
    r->attempt = p->attempt + 1;
    r->known = 0;
    return -1;
}

static int look_at_running(struct reading *r, const struct log_part *p)
{
    bool full = p->log.len >= LOG_PART_BYTES; /* there is more */
    r->waits = false;
    r->attempt = p->attempt;
    if (!r->follow && (!full || r->text.len >= LOG_LAST_BYTES)) {
        explain_empty(r, p);
        flush(r, p, true);
        return EXIT_DONE;
    }
    tell_missed(r, !p->log.len);
    if (p->log.len)
        r->idle_ms = IDLE_LEAST_MS;
    rest(r, full ? FULL_PAUSE_MS : p->log.len ? PAUSE_MS : r->idle_ms);
    if (!p->log.len && r->idle_ms < IDLE_MOST_MS)
        r->idle_ms *= 2;
    return -1;
}

/* Handles an answer. Returns the exit status, or -1 to ask again. */
static int look(struct reading *r, const struct log_part *p)
{
    bool earlier = r->follow && !r->only && !r->attempt && p->outcome.len && !ended(p);
    if (p->state == JOB_STATE_COUNT)
        return cli_unreadable(r->cli);
    if (earlier) { /* to follow a waiting job means to wait for its next run */
        r->attempt = p->attempt + 1;
        return -1;
    }
    if (!p->attempt)
        return handle_missing(r, p);
    take(r, p);
    return p->outcome.len ? look_at_end(r, p) : look_at_running(r, p);
}

static int read_all(struct reading *r)
{
    int status = -1;
    while (status < 0) {
        muster_reply_t *reply;
        int error = ask(r, &reply);
        if (error == MUSTER_ENOTFOUND || error == MUSTER_EGONE)
            status = cli_error(r->cli, error, "job %s: %s", r->word, jobs_error_text(error));
        else if (error && !(r->follow && error == MUSTER_ETIMEOUT))
            status = cli_reply_error(r->cli, error, reply, r->word);
        else if (!error) {
            struct log_part p = log_part_parse(reply_body(reply));
            r->absent = false;
            status = look(r, &p);
        }
        muster_reply_destroy(&reply);
        if (status < 0 && !left_ms(r))
            status = cli_error(r->cli, MUSTER_ETIMEOUT, "job %s has not ended", r->word);
    }
    tell_missed(r, true);
    return status;
}

static int run_logs(struct cli *cli, const void *values, char **args, int count)
{
    const struct logs_values *v = values;
    struct reading r = {.cli = cli,
                        .word = args[0],
                        .follow = v->follow,
                        .only = v->attempt.given,
                        .attempt = (uint32_t)v->attempt.value,
                        .idle_ms = IDLE_LEAST_MS};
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
    status = read_all(&r);
    buf_fini(&r.text);
    return status;
}

const struct cli_command cmd_logs = {
    .rows = rows,
    .values_size = sizeof(struct logs_values),
    .min_args = 1,
    .max_args = 1,
    .run = run_logs,
    .details =
        "Shows the last 64 KiB of the last attempt, even while it runs. With --follow, it\n"
        "continues through all attempts until the job ends; the exit status is 1 if the job\n"
        "did not complete. If the job logs faster than you can read, it says how much is\n"
        "missing.",
};
