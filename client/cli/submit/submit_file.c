/* submit_file.c: submit --file: one job per line, with limited memory, as fast as the broker
 * accepts them. */
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "client/cli/interrupt.h"
#include "client/cli/jobs/job_batch_wait.h"
#include "client/cli/submit/bulk_timeout.h"
#include "client/cli/submit/file_format.h"
#include "client/cli/submit/file_results.h"
#include "client/cli/submit/line_errors.h"
#include "client/cli/submit/rerun_hint.h"
#include "client/cli/submit/submit.h"
#include "client/cli/term/progress.h"
#include "client/input/idempotency_keys.h"
#include "client/input/lines.h"
#include "client/input/ndjson.h"
#include "client/lib/client.h"
#include "client/lib/reply_fields.h"
#include "proto/base/os/clock.h"
#include "proto/base/text/shell_word.h"
#include "proto/base/text/words.h"
#include "proto/json/json.h"

#define LINE_SLACK_BYTES 65536 /* a line may contain more than its args */
#define LOOK_AGAIN_MS    100
#define LINES_PER_LOOK   1000
#define QUIET_MS         1000 /* without an acknowledgement; then one is told what for */
#define LAST_ANSWERS_MS  2000 /* after Ctrl-C */
#define COUNT_MS         1000 /* for counting the rest of a file */
/* The limit on unacknowledged jobs from a plain list. Such a list is read much faster than it is
 * stored, and the client's window would hold hundreds of thousands of its small jobs. */
#define PLAIN_UNACKED_MAX 4096

struct bulk {
    struct cli *cli;
    const struct submit_values *values;
    struct new_job defaults;
    struct muster_broker_info broker;
    struct lines lines;
    struct ndjson_line line;
    struct idempotency_keys keys;
    struct progress progress;
    struct file_results results; /* its lock is that of all below: acknowledgements come on another
                                 thread */
    struct line_errors refusals;
    uint64_t sent, submitted, duplicates, answered;
    uint64_t unknown, unknown_first, unknown_last; /* jobs without an answer, and their lines */
    uint64_t left_from;         /* the first line that was not sent; 0: all were */
    uint64_t answered_ms;       /* when the last answer arrived, or nothing was outstanding */
    const char *away;           /* a broker that jobs wait for, as reported */
    bool for_lowest;            /* because of their groups, unique keys or batches */
    bool batch_ended;           /* a line was refused for that */
    const char *suggested_flag; /* --lines or --null, if a refused line calls for it */
    uint64_t members;           /* new jobs in the batch of --batch */
    uint64_t then_id;           /* ID of the --then job; 0 if none was submitted */
};

static struct bulk bulk; /* must outlive the callbacks: the client is closed at the end of main */

static void lock(struct bulk *b)
{
    (void)pthread_mutex_lock(&b->results.lock);
}

static void unlock(struct bulk *b)
{
    (void)pthread_mutex_unlock(&b->results.lock);
}

static void add_unknown(struct bulk *b, uint64_t line)
{
    if (b->unknown++ == 0 || line < b->unknown_first)
        b->unknown_first = line;
    if (line > b->unknown_last)
        b->unknown_last = line;
}

static void on_ack(void *user, const struct muster_ack *ack)
{
    struct file_results_job *job = user;
    struct bulk *b = &bulk;
    lock(b);
    b->answered++;
    b->batch_ended = b->batch_ended || ack->error == MUSTER_EBATCH_ENDED;
    if (ack->error == MUSTER_ECLOSED)
        add_unknown(b, job->line); /* we stopped before the answer */
    else if (ack->error == MUSTER_ECONFLICT && job->keyed && !b->keys.by_content)
        line_errors_add_key_conflict(&b->refusals, job->line, ack->error, ack->text);
    else if (ack->error)
        line_errors_add(&b->refusals, job->line, ack->error, ack->text);
    else if (ack->duplicate)
        b->duplicates++;
    else
        b->submitted++;
    b->members += job->member && !ack->error && !ack->duplicate;
    file_results_on_ack(job, ack);
    b->answered_ms = clock_ms(); /* after all output, which may have had to wait */
    unlock(b);
}

/* Draws the bar, and returns since when there has been no acknowledgement. */
static uint64_t show_progress(struct bulk *b)
{
    lock(b);
    uint64_t now = clock_ms();
    progress_show(&b->progress, b->lines.offset, b->submitted + b->duplicates, "jobs", now);
    uint64_t answered_ms = b->answered_ms;
    unlock(b);
    return answered_ms;
}

/* Jobs may wait for a broker that cannot be reached, because their keys belong to it. Reports that
 * once. */
static const char *check_away(struct bulk *b)
{
    const char *away = client_awaited(b->cli->client, &b->for_lowest);
    if (!away || away == b->away)
        return away;
    b->away = away;
    progress_clear(&b->progress);
    cli_remark(b->cli, "jobs are waiting for the broker at %s, which is not responding; %s", away,
               b->for_lowest ? SUBMIT_FOR_LOWEST : "their idempotency keys map to that broker");
    return away;
}

/* If nothing was acknowledged in time, reports why. Returns 0 while there is time. */
static int check_patience(struct bulk *b)
{
    uint64_t answered_ms = show_progress(b), now = clock_ms();
    const char *away = now - answered_ms >= QUIET_MS ? check_away(b) : NULL;
    if (!bulk_timeout_expired(b->cli, &b->progress, answered_ms))
        return 0;
    struct muster_client_status status;
    (void)muster_client_status(b->cli->client, &status);
    progress_clear(&b->progress);
    if (!status.connected)
        return cli_error(b->cli, MUSTER_ENOBROKER, "the broker at %s stopped responding",
                         b->cli->broker);
    if (away)
        return cli_error(b->cli, MUSTER_ENOBROKER, "the broker at %s%s", away,
                         b->for_lowest ? " is not responding"
                                       : " is not responding, and some idempotency keys map to it");
    if (status.error)
        return cli_error(b->cli, status.error,
                         "the broker is not accepting new jobs at the moment: %s",
                         err_text(status.error));
    return cli_error(b->cli, MUSTER_ETIMEOUT,
                     "timed out waiting for the broker to acknowledge the jobs");
}

/* Waits for outstanding acknowledgements, until Ctrl-C. */
static int await_acks(struct bulk *b)
{
    while (!interrupt_caught() && muster_client_flush(b->cli->client, LOOK_AGAIN_MS, NULL)) {
        int status = check_patience(b);
        if (status)
            return status;
    }
    return 0;
}

/* Waits until there is room, as long as acknowledgements arrive, and until Ctrl-C. Returns 0 or the
 * exit status. */
static int send_job(struct bulk *b, struct new_job *job, int *ret_error)
{
    lock(b);
    if (b->sent == b->answered)
        b->answered_ms = clock_ms(); /* nothing was outstanding, so the time starts now */
    bool is_ahead = b->sent - b->answered >= PLAIN_UNACKED_MAX && submit_has_plain_lines(b->values);
    b->sent++;
    unlock(b);
    int status = is_ahead ? await_acks(b) : 0;
    job->nonblocking = true;
    while (!status) {
        *ret_error = client_submit(b->cli->client, job);
        if (*ret_error != MUSTER_EFULL)
            return 0;
        (void)muster_client_await_room(b->cli->client, LOOK_AGAIN_MS);
        status = interrupt_caught() ? EXIT_JOBS : check_patience(b);
    }
    return status;
}

static void skip_job(struct bulk *b, uint64_t line, int error, const char *why)
{
    lock(b);
    line_errors_add(&b->refusals, line, error, why);
    file_results_skip_line(&b->results, line);
    unlock(b);
}

/* Sends the job in b->line. Returns 0, or the exit status if it is pointless to continue. */
static int take_job(struct bulk *b, bool keyed)
{
    struct new_job *job = &b->line.job;
    uint64_t number = b->lines.number;
    struct file_results_job *results = file_results_add(&b->results, number, job->args);
    if (!results)
        return cli_error(b->cli, MUSTER_ENOMEM, "out of memory");
    const char *batch = b->values->asked[JOB_OPTION_batch];
    results->keyed = keyed;
    results->member = batch && slice_is(job_option_text(&job->options, JOB_OPTION_batch), batch);
    job->on_ack = on_ack;
    job->on_end = b->values->wait ? file_results_on_end : NULL;
    job->user = results;
    int error, status = send_job(b, job, &error);
    if (!status && !error)
        return 0;
    lock(b);
    b->sent--;
    if (!status)
        line_errors_add(&b->refusals, number, error, err_text(error));
    file_results_on_ack(results, NULL);
    unlock(b);
    return status;
}

/* Handles a valid or wrong line. Returns 0, or the exit status if it is pointless to continue. */
static int take_line(struct bulk *b, struct slice text)
{
    char why[512], key[KEY_MAX_BYTES + 1];
    uint64_t number = b->lines.number;
    if (number % LINES_PER_LOOK == 0)
        (void)show_progress(b);
    if (!file_format_trim_line(b->values, &text))
        return 0;
    bool is_whole_file = text.len == b->lines.offset;
    if (b->values->null && is_whole_file && text_contains(text, "\n"))
        cli_remark(b->cli,
                   "the input has no NUL byte, so all of it becomes one job; for one job per "
                   "line, use --lines");
    int error = file_format_parse_line(b->values, text, &b->defaults, &b->line, why, sizeof why);
    if (error && !b->suggested_flag)
        b->suggested_flag = file_format_guess_flag(b->values, text);
    struct new_job *job = &b->line.job;
    if (!error && job->args.len > b->broker.max_payload) {
        error = MUSTER_ETOOBIG;
        (void)snprintf(why, sizeof why, "args: " ARGS_TOO_BIG, job->args.len,
                       b->broker.max_payload);
    }
    if (error) {
        skip_job(b, number, error, why);
        return 0;
    }
    struct job_value *own = &job->options.values[JOB_OPTION_idempotency_key];
    bool keyed = b->keys.key && !own->text;
    if (keyed && idempotency_keys_make(&b->keys, number, text, key))
        return cli_error(b->cli, MUSTER_ENOMEM, "out of memory");
    if (keyed)
        *own = (struct job_value){key, strlen(key)};
    return take_job(b, keyed);
}

/* Reads until the end or Ctrl-C, which looks like the end of a stream. */
static int read_all(struct bulk *b)
{
    for (;;) {
        struct slice text;
        int error = lines_next(&b->lines, &text);
        int status = 0;
        bool end = error == MUSTER_ENOTFOUND;
        if (end && (b->progress.total || !interrupt_caught()))
            return 0;
        if (interrupt_caught()) {
            b->left_from = b->lines.number ? b->lines.number + end : 0;
            return EXIT_JOBS;
        }
        if (error == MUSTER_ETOOBIG) {
            char why[160];
            (void)snprintf(why, sizeof why,
                           "the line is longer than %zu bytes; args are limited to %u bytes (the "
                           "broker's max-payload)",
                           b->lines.line_max, b->broker.max_payload);
            skip_job(b, b->lines.number, error, why);
        } else if (error) {
            progress_clear(&b->progress);
            b->left_from = b->lines.number + 1;
            return cli_error(b->cli, error, "cannot read %s: %s", b->values->file, strerror(errno));
        } else {
            status = take_line(b, text);
        }
        if (status) {
            b->left_from = b->lines.number;
            return status;
        }
    }
}

/* When all lines are answered. No job waits for a batch that lacks some, so it stays open. */
static int end_batch(struct bulk *b)
{
    const struct submit_values *v = b->values;
    progress_clear(&b->progress);
    if (b->batch_ended)
        submit_explain_closed_batch(b->cli, v->asked[JOB_OPTION_batch]);
    if (v->then && b->refusals.count)
        cli_remark(b->cli, "the --then job (%s) was not submitted because some lines were refused",
                   v->then);
    return v->then && !b->refusals.count ? submit_then_job(b->cli, v, b->members, &b->then_id) : 0;
}

/* With --ids, standard output contains nothing else. */
static void tell_sum(struct bulk *b)
{
    FILE *out = b->results.ids && !b->cli->json ? stderr : stdout;
    progress_clear(&b->progress);
    fprintf(out,
            b->cli->json ? "\"submitted\":%" PRIu64 ",\"duplicates\":%" PRIu64
                           ",\"refused\":%" PRIu64
                         : "%" PRIu64 " submitted, %" PRIu64 " duplicates, %" PRIu64 " refused",
            b->submitted, b->duplicates, b->refusals.count);
    if (b->results.wait)
        file_results_print_state_counts(&b->results, out);
    char id[MUSTER_ID_TEXT_BYTES];
    muster_id_format(b->then_id, id);
    if (b->then_id)
        fprintf(out, b->cli->json ? ",\"then\":\"%s\"" : "; then job %s", id);
    fputs(b->cli->json ? "}\n" : "\n", out);
}

static const char repeat_with_key[] =
    "you can safely rerun the command, because --idempotency-key prevents duplicates";

static void tell_unknown(const struct bulk *b)
{
    bool one = b->unknown == 1;
    char lines[64];
    (void)snprintf(lines, sizeof lines, one ? " %" PRIu64 : "s %" PRIu64 " to %" PRIu64,
                   b->unknown_first, b->unknown_last);
    cli_remark(b->cli,
               "%" PRIu64
               " job%s (line%s) %s sent but not acknowledged; run `muster list --newest` to check "
               "whether the broker has %s before you submit %s again. Next time, use "
               "--idempotency-key so that you can safely rerun the command",
               b->unknown, one ? "" : "s", lines, one ? "was" : "were", one ? "it" : "them",
               one ? "it" : "them");
}

/* Counts the lines that were not sent; 0: unknown, since it may take long, above all if they come
 * from a program. */
static uint64_t count_left(struct bulk *b)
{
    struct slice text;
    uint64_t count = b->left_from == b->lines.number; /* that one was read */
    uint64_t until_ms = clock_ms() + COUNT_MS;
    int error = b->progress.total ? 0 : MUSTER_EIO;
    while (!error && clock_ms() < until_ms) {
        error = lines_next(&b->lines, &text);
        count += error ? error == MUSTER_ETOOBIG : file_format_trim_line(b->values, &text);
        error = error == MUSTER_ETOOBIG ? 0 : error;
    }
    return error == MUSTER_ENOTFOUND ? count : 0;
}

/* How to submit the lines that were not sent. */
static void put_way_on(const struct bulk *b, char *out, size_t out_size)
{
    char word[SHELL_WORD_BYTES], again[RERUN_HINT_BYTES];
    bool input = strcmp(b->values->file, "-") == 0;
    rerun_hint_with_replaced_word(b->cli, b->values->file, "-", again);
    if (b->keys.key)
        (void)snprintf(out, out_size, "%s", repeat_with_key);
    else
        (void)snprintf(
            out, out_size, "to resume from that line, run: %stail %s-n +%" PRIu64 "%s%s | %s",
            input ? "... | " : "", b->values->null ? "-z " : "", b->left_from, input ? "" : " ",
            input ? "" : shell_word_quote(b->values->file, word), again);
}

static void tell_left(struct bulk *b)
{
    char way_on[SHELL_WORD_BYTES + RERUN_HINT_BYTES + 80], many[32];
    uint64_t count = count_left(b);
    (void)snprintf(many, sizeof many, "%" PRIu64, count);
    put_way_on(b, way_on, sizeof way_on);
    cli_remark(b->cli, "%s line%s from line %" PRIu64 " onward %s not submitted; %s",
               count ? many : "the", count == 1 ? "" : "s", b->left_from,
               count == 1 ? "was" : "were", way_on);
}

/* Reports the rest after the last line. */
static void tell_rest(struct bulk *b)
{
    const char *key = b->keys.by_content ? NULL : b->keys.key;
    line_errors_print_closing_remarks(&b->refusals, key, b->submitted);
    if (b->suggested_flag && !b->sent)
        cli_remark(b->cli, "to submit a plain list, such as file names, add %s", b->suggested_flag);
    if (b->unknown && !b->keys.key)
        tell_unknown(b);
    else if (b->unknown)
        cli_remark(b->cli, "%" PRIu64 " job%s sent but not acknowledged; %s", b->unknown,
                   b->unknown == 1 ? " was" : "s were", repeat_with_key);
    if (b->left_from)
        tell_left(b);
}

static int open_file(const struct cli *cli, const char *name, int *ret_fd, uint64_t *ret_size)
{
    struct stat about;
    *ret_size = 0;
    *ret_fd = strcmp(name, "-") == 0 ? dup(STDIN_FILENO) : open(name, O_RDONLY | O_CLOEXEC);
    if (*ret_fd < 0 || fstat(*ret_fd, &about))
        return cli_usage(cli, "submit", "cannot read %s: %s", name, strerror(errno));
    if (S_ISDIR(about.st_mode))
        return cli_usage(cli, "submit", "cannot read %s: %s", name, strerror(EISDIR));
    if (S_ISREG(about.st_mode))
        *ret_size = (uint64_t)about.st_size;
    return 0;
}

/* From now on, Ctrl-C ends the waiting, not the jobs. Repeating the command waits again, if it does
 * not submit the jobs twice. */
static void prepare_interrupt(const struct bulk *b)
{
    interrupt_restore_defaults();
    if (!b->values->wait || !b->progress.shown)
        return;
    if (b->values->asked[JOB_OPTION_batch]) {
        job_batch_set_interrupt_message(b->values->asked[JOB_OPTION_batch], b->then_id);
        return;
    }
    interrupt_install_sigint_message(
        "the submitted jobs were not cancelled; %s",
        b->keys.key      ? "rerun the command to keep waiting"
        : b->results.ids ? "to keep waiting, run `muster wait` with the IDs above"
                         : "to keep waiting, run `muster wait` with the IDs from `muster list` "
                           "(rerunning this command would submit the jobs again)");
}

struct member_counts {
    uint64_t all, pending, parked, lost;
};

/* The counts are 0 if the batch does not exist, or the broker does not answer. */
static struct member_counts fetch_member_counts(const struct cli *cli, const char *name)
{
    muster_reply_t *reply;
    const struct muster_batch_filter filter = {.name = name};
    int error = muster_batches(cli->client, &filter, bulk_timeout_ms(cli), &reply);
    struct slice batch = error ? SLICE_EMPTY : field_first_entry(reply);
    struct member_counts counts = {field_number(batch, "members"), field_number(batch, "pending"),
                                   field_number(batch, "parked"), field_number(batch, "lost")};
    muster_reply_destroy(&reply);
    return counts;
}

/* In a rerun, `earlier` already includes the later stages of the first run, so the batch does not
 * grow. We then look for incomplete members that the file does not explain. The file explains its
 * own parked jobs, and one lost member for each job that it had to submit again. */
static bool has_gained_members(const struct bulk *b, const char *batch, uint64_t earlier)
{
    struct member_counts now = fetch_member_counts(b->cli, batch);
    if (now.all != earlier + b->members)
        return true;
    return b->duplicates &&
           (now.pending || now.parked > b->results.states[JOB_PARKED] || now.lost > b->members);
}

/* Waits for the jobs, their batch and the --then job. A member must not wait for its own batch. */
static int await_work(struct bulk *b, uint64_t earlier)
{
    const char *batch = b->values->asked[JOB_OPTION_batch], *own = getenv("MUSTER_BATCH");
    uint64_t begun_ms = clock_ms();
    int status = file_results_await(&b->results);
    if (!batch || (own && strcmp(own, batch) == 0) || (status && status != EXIT_JOBS))
        return status;
    b->cli->wait_begun_ms = begun_ms;
    bool needs_batch = (b->then_id && !status) || has_gained_members(b, batch, earlier);
    int batch_status = needs_batch ? job_batch_wait(b->cli, batch, false) : 0;
    status = batch_status ? batch_status : status;
    return status || !b->then_id ? status : submit_await_then_job(b->cli, b->values, batch);
}

static void begin(struct bulk *b, int fd, uint64_t size)
{
    const struct submit_values *v = b->values;
    size_t line_max = (size_t)b->broker.max_payload * JSON_GROWTH + LINE_SLACK_BYTES;
    lines_init(&b->lines, fd, line_max);
    if (v->null)
        lines_split_at_nul(&b->lines);
    ndjson_init(&b->line, line_max);
    idempotency_keys_init(&b->keys, v->asked[JOB_OPTION_idempotency_key], submit_by_content(v));
    b->keys.exact = submit_has_plain_lines(v);
    b->line.gets_key = b->keys.key != NULL;
    line_errors_init(&b->refusals, b->cli, &b->progress);
    file_results_init(&b->results, b->cli, v->ids, v->wait, &b->progress);
    progress_begin(&b->progress, true, size, clock_ms());
    b->answered_ms = clock_ms();
    interrupt_install_graceful_handlers(size ? -1 : fd);
    if (b->cli->json)
        fputs(v->ids ? "{\"ids\":[" : "{", stdout);
}

static int submit_lines(struct cli *cli, const struct submit_values *v, const char *kind, int fd,
                        uint64_t size)
{
    struct bulk *b = &bulk;
    *b = (struct bulk){.cli = cli, .values = v, .defaults = submit_job(v, kind)};
    job_option_unset(&b->defaults.options, JOB_OPTION_idempotency_key);
    int error = bulk_await_broker(cli, &b->broker);
    if (error)
        return cli_reply_error(cli, error, NULL, "");
    const char *batch = v->asked[JOB_OPTION_batch];
    uint64_t earlier_members = batch && v->wait ? fetch_member_counts(cli, batch).all : 0;
    begin(b, fd, size);
    int whole = file_format_check(cli, v, kind, &b->lines);
    int status = whole ? whole : read_all(b);
    status = status ? status : await_acks(b);
    status = status || interrupt_caught() ? status : end_batch(b);
    prepare_interrupt(b);
    if (interrupt_caught())
        (void)muster_client_flush(cli->client, LAST_ANSWERS_MS, NULL);
    else if (!status && v->wait)
        status = await_work(b, earlier_members);
    muster_client_destroy(&cli->client); /* no callback runs after this, so the counts are final */
    if (cli->json && v->ids)
        fputs("],", stdout);
    if (cli->json || !whole)
        tell_sum(b);
    tell_rest(b);
    lines_fini(&b->lines);
    ndjson_fini(&b->line);
    idempotency_keys_fini(&b->keys);
    file_results_fini(&b->results);
    interrupt_exit_if_caught();
    return status ? status : b->refusals.count ? EXIT_JOBS : EXIT_DONE;
}

int submit_file(struct cli *cli, const struct submit_values *v, const char *kind)
{
    int fd;
    uint64_t size;
    int status = open_file(cli, v->file, &fd, &size);
    if (status)
        return status;
    status = cli_open(cli);
    if (!status)
        status = submit_lines(cli, v, kind, fd, size);
    (void)close(fd);
    return status;
}
