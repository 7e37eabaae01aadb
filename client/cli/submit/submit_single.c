/* submit_single.c: submits one job, and waits for it if requested. */
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "client/cli/interrupt.h"
#include "client/cli/jobs/wait_display.h"
#include "client/cli/submit/args_input.h"
#include "client/cli/submit/duplicate_key.h"
#include "client/cli/submit/submit.h"
#include "client/input/ndjson.h"
#include "client/lib/client.h"
#include "client/lib/reply_fields.h"
#include "proto/base/limits.h"
#include "proto/base/os/clock.h"
#include "proto/base/os/cond.h"
#include "proto/json/json.h"
#include "proto/wire/map_writer.h"

/* larger args are checked against the broker's limit before they are parsed */
#define LARGE_BYTES ((size_t)1 << 20)
#define QUIET_MS    1000 /* after this time without an acknowledgement, say why */
/* the time between two polls of the job if nothing is displayed */
#define POLL_MS 2000

struct single {
    struct cli *cli;
    struct wait_display waiting;
    pthread_mutex_t lock;
    pthread_cond_t changed;
    bool raw; /* --raw */
    bool acked, ended;
    struct muster_ack ack;
    char text[1025];
    char state[16], code[CODE_MAX_BYTES + 1], message[MESSAGE_MAX_BYTES + 1];
    struct buf result;
};

static void on_ack(void *user, const struct muster_ack *ack)
{
    struct single *s = user;
    pthread_mutex_lock(&s->lock);
    s->acked = true;
    s->ack = *ack;
    (void)snprintf(s->text, sizeof s->text, "%s", ack->text);
    pthread_cond_signal(&s->changed);
    pthread_mutex_unlock(&s->lock);
}

static void on_end(void *user, const struct muster_end *end)
{
    struct single *s = user;
    pthread_mutex_lock(&s->lock);
    s->ended = true;
    (void)snprintf(s->state, sizeof s->state, "%s", end->state);
    (void)snprintf(s->code, sizeof s->code, "%s", end->code);
    (void)snprintf(s->message, sizeof s->message, "%s", end->message);
    (void)buf_append(&s->result, end->result, end->result_bytes);
    pthread_cond_signal(&s->changed);
    pthread_mutex_unlock(&s->lock);
}

/* Waits until a callback has set *flag. Returns false if the time is up first. */
static bool await_flag(struct single *s, const bool *flag, uint64_t timeout_ms)
{
    uint64_t until_ms = client_until(timeout_ms);
    pthread_mutex_lock(&s->lock);
    while (!*flag && cond_wait_until(&s->changed, &s->lock, until_ms))
        ;
    bool there = *flag;
    pthread_mutex_unlock(&s->lock);
    return there;
}

static void single_init(struct single *s, struct cli *cli)
{
    *s = (struct single){.cli = cli};
    (void)pthread_mutex_init(&s->lock, NULL);
    cond_init_monotonic(&s->changed);
    buf_init(&s->result, ARGS_INPUT_MAX);
    wait_display_begin(&s->waiting, cli, 1);
}

/* Waits for the acknowledgement. If that takes long because the broker of the job's key cannot be
 * reached, reports that. */
static bool await_ack(struct single *s)
{
    uint64_t begun_ms = clock_ms();
    if (await_flag(s, &s->acked, min_u64(cli_ack_deadline(s->cli, begun_ms) - begun_ms, QUIET_MS)))
        return true;
    bool lowest;
    const char *away = client_awaited(s->cli->client, &lowest);
    if (away)
        cli_remark(s->cli, "the job is waiting for the broker at %s, which is not responding; %s",
                   away, lowest ? SUBMIT_FOR_LOWEST : "its idempotency key maps to that broker");
    for (;;) {
        uint64_t now_ms = clock_ms(), until_ms = cli_ack_deadline(s->cli, begun_ms);
        if (now_ms >= until_ms)
            return await_flag(s, &s->acked, 0);
        if (await_flag(s, &s->acked, until_ms - now_ms))
            return true;
    }
}

/* Reports why there is no acknowledgement. */
static int report_unacknowledged(const struct single *s)
{
    bool lowest;
    const char *away = client_awaited(s->cli->client, &lowest);
    struct muster_client_status status;
    (void)muster_client_status(s->cli->client, &status);
    if (away && status.connected)
        return cli_error(s->cli, MUSTER_ENOBROKER,
                         "the job was not acknowledged: the broker at %s%s", away,
                         lowest ? " is not responding; " SUBMIT_FOR_LOWEST
                                : " is not responding, and the job's idempotency key maps to it");
    char why[512] = "";
    if (!status.connected) {
        char text[CLI_ABSENCE_BYTES];
        int absence = client_trouble(s->cli->client, why, sizeof why);
        cli_put_absence(s->cli, s->cli->broker, text);
        return cli_error_code(s->cli, EXIT_NO_BROKER, err_code(absence),
                              "the job was not acknowledged: %s%s%s", text, *why ? ": " : "", why);
    }
    int error = status.error ? status.error : MUSTER_ETIMEOUT;
    if (status.error)
        (void)client_trouble(s->cli->client, why, sizeof why);
    return cli_error(s->cli, error, "the job was not acknowledged: %s",
                     *why ? why : err_text(error));
}

/* Checks that the broker accepts args of this size. With `at_least`, the size is only a lower
 * bound. Returns 0 or the exit status. */
static int check_args_size(const struct cli *cli, size_t bytes, bool at_least)
{
    struct muster_broker_info broker;
    int error = muster_client_ready(cli->client, cli_timeout_ms(cli), &broker);
    if (error)
        return cli_reply_error(cli, error, NULL, "");
    if (bytes > broker.max_payload)
        return cli_error(cli, MUSTER_ETOOBIG, "args: %s" ARGS_TOO_BIG, at_least ? "at least " : "",
                         bytes, broker.max_payload);
    return 0;
}

/* Submits, and waits for the acknowledgement. Returns 0 or the exit status. */
static int submit_and_await_ack(struct single *s, struct new_job *job)
{
    struct cli *cli = s->cli;
    int status = check_args_size(cli, job->args.len, false);
    if (status)
        return status;
    int error = client_submit(cli->client, job);
    if (error)
        return cli_error(cli, error, "%s", err_text(error));
    if (!await_ack(s))
        return report_unacknowledged(s);
    if (s->ack.error == MUSTER_ECONFLICT && s->ack.id)
        return duplicate_key_report_conflict(cli, s->ack.id, s->text);
    if (s->ack.error) {
        status = (int)cli_exit_of(s->ack.error);
        status = cli_error_code(cli, status == EXIT_USAGE ? EXIT_REFUSED : status,
                                err_code(s->ack.error), "%s", s->text);
    }
    if (s->ack.error == MUSTER_EBATCH_ENDED && !cli->json)
        submit_explain_closed_batch(cli, job->options.values[JOB_OPTION_batch].text);
    return status;
}

/* Reports the result of the submit: prints the ID, for scripts. */
static int print_id_and_duplicate_note(const struct single *s)
{
    char id[MUSTER_ID_TEXT_BYTES];
    muster_id_format(s->ack.id, id);
    if (!s->cli->json)
        printf("%s\n", id);
    else if (!s->ack.duplicate)
        printf("{\"id\":\"%s\",\"duplicate\":false}\n", id);
    if (s->ack.duplicate)
        duplicate_key_report(s->cli, s->ack.id);
    return EXIT_DONE;
}

/* ---- --wait ---- */

/* Prints the job's result or error for people, and returns the exit status. */
static int print_job_result_or_error(const struct single *s, const char *state, const char *code,
                                     const char *message, struct slice result)
{
    char id[MUSTER_ID_TEXT_BYTES];
    muster_id_format(s->ack.id, id);
    if (strcmp(state, "completed") == 0) {
        if (s->raw)
            cli_print_raw_result(s->cli, result);
        else if (result.len)
            cli_print_json(result);
        else
            printf("null\n");
        return cli_check_result(s->cli, s->ack.id, result);
    }
    return cli_error_code(s->cli, EXIT_JOBS, state, "job %s is %s%s%s%s%s", id, state,
                          *code ? ": " : "", code, *message ? ": " : "", message);
}

/* Prints the job as JSON from what its DONE message said, because the broker no longer has the
 * job. */
static int print_job_end_json(const struct single *s, const struct new_job *job)
{
    char id[MUSTER_ID_TEXT_BYTES];
    struct buf out;
    muster_id_format(s->ack.id, id);
    buf_init(&out, SIZE_MAX / 2);
    struct map_writer map = wire_map_begin(&out);
    put_cstr(&map, "id", id);
    put_cstr(&map, "kind", job->kind);
    put_cstr(&map, "queue", job->options.values[JOB_OPTION_queue].text);
    put_cstr(&map, "state", s->state);
    put_value(&map, "result", buf_slice(&s->result));
    if (*s->code) {
        struct map_writer error = wire_map_begin(put_key(&map, "error"));
        put_cstr(&error, "code", s->code);
        put_cstr(&error, "message", s->message);
        wire_map_end(&error);
    } else {
        wire_nil(put_key(&map, "error"));
    }
    wire_map_end(&map);
    cli_print_json(buf_slice(&out));
    buf_fini(&out);
    int status = cli_check_result(s->cli, s->ack.id, buf_slice(&s->result));
    return strcmp(s->state, "completed") == 0 ? status : EXIT_JOBS;
}

/* Prints a job's map as JSON, with "duplicate": true added if the submit was a duplicate. */
static void print_json_with_duplicate_flag(const struct single *s, struct slice entry)
{
    struct field_list pairs = field_pairs_of(entry);
    struct slice key, value;
    struct buf extended;
    if (!s->ack.duplicate || pairs.count == 0) {
        cli_print_json(entry);
        return;
    }
    buf_init(&extended, SIZE_MAX / 2);
    struct map_writer map = wire_map_begin(&extended);
    while (field_pair_next(&pairs, &key, &value))
        put_raw_pair(&map, key, value);
    put_bool(&map, "duplicate", true);
    wire_map_end(&map);
    cli_print_json(buf_slice(&extended));
    buf_fini(&extended);
}

/* Handles a reply of GET or WAIT: prints the job as JSON, or its end for people. */
static int print_job_from_reply(const struct single *s, const muster_reply_t *reply)
{
    char state[16], code[CODE_MAX_BYTES + 1], message[MESSAGE_MAX_BYTES + 1];
    struct slice entry = field_first_entry(reply), error = field_value(entry, "error");
    (void)snprintf(state, sizeof state, "%.*s", SLICE_FMT(field_text(entry, "state")));
    (void)snprintf(code, sizeof code, "%.*s", SLICE_FMT(field_text(error, "code")));
    (void)snprintf(message, sizeof message, "%.*s", SLICE_FMT(field_text(error, "message")));
    if (!s->cli->json)
        return print_job_result_or_error(s, state, code, message, field_value(entry, "result"));
    print_json_with_duplicate_flag(s, entry);
    int status = cli_check_result(s->cli, s->ack.id, field_value(entry, "result"));
    return strcmp(state, "completed") == 0 ? status : EXIT_JOBS;
}

static int report_timeout(const struct single *s)
{
    char id[MUSTER_ID_TEXT_BYTES];
    muster_id_format(s->ack.id, id);
    return cli_error(s->cli, MUSTER_ETIMEOUT,
                     "job %s did not finish in time; to keep waiting, run: muster wait %s", id, id);
}

/* The end of a duplicate is only reported to whoever submitted it first, so ask for it. */
static int await_and_print_existing_job(struct single *s)
{
    muster_reply_t *reply;
    int ignored, status;
    if (!s->cli->json)
        duplicate_key_report(s->cli, s->ack.id);
    int error = wait_display_await_jobs(&s->waiting, &s->ack.id, 1, cli_wait_ms(s->cli), &reply);
    if (error == MUSTER_ETIMEOUT)
        status = report_timeout(s);
    else if (error)
        status = cli_reply_error(s->cli, error, reply, "");
    else if (!field_is_job(field_first_entry(reply), reply, &ignored))
        status = cli_error(s->cli, MUSTER_EGONE, "the job was already submitted: %s",
                           err_text(MUSTER_EGONE));
    else
        status = print_job_from_reply(s, reply);
    muster_reply_destroy(&reply);
    return status;
}

/* Returns how long to wait before the next poll of the job. */
static uint64_t poll_pause_ms(const struct single *s, uint64_t expires_in_ms, uint64_t passed_ms)
{
    if (wait_display_needs_polling(&s->waiting))
        return s->waiting.pause_ms;
    uint64_t left_ms = expires_in_ms > passed_ms ? expires_in_ms - passed_ms + 1 : POLL_MS;
    return left_ms < POLL_MS ? left_ms : POLL_MS;
}

/* Fetches the job and shows its state. While a large result arrives, that would only fetch another
 * copy of it. Returns 0, MUSTER_EGONE, or MUSTER_EDENIED with the reply. */
static int poll_job(struct single *s, muster_reply_t **ret_reply)
{
    if (client_is_receiving(s->cli->client))
        return 0;
    /* The timeout is fixed, since the result may arrive ahead of this answer. */
    int error = cli_get_previews(s->cli, &s->ack.id, 1, CLIENT_TIMEOUT_MS, ret_reply);
    if (error == MUSTER_EDENIED)
        return error;
    if (!*ret_reply && client_is_receiving(s->cli->client))
        return 0;
    bool gone = *ret_reply && field_job_is_gone(field_first_entry(*ret_reply), *ret_reply);
    if (!gone)
        wait_display_show_polled_jobs(&s->waiting, *ret_reply);
    muster_reply_destroy(ret_reply);
    return gone ? MUSTER_EGONE : 0;
}

/* Waits for the broker to report the job's end. The job is polled all the same: jobs expire only
 * when somebody reads them, a client whose key was removed gets no reports, and a broker that was
 * restored from a backup may not have the job. Returns 0, MUSTER_ETIMEOUT, MUSTER_EGONE, or
 * MUSTER_EDENIED with the reply. */
static int await_end(struct single *s, const struct new_job *job, muster_reply_t **ret_reply)
{
    uint64_t wait_ms = cli_wait_ms(s->cli), begun_ms = clock_ms(), passed_ms = 0;
    uint64_t expires_in_ms = job->options.values[JOB_OPTION_expires_in].number;
    for (;;) {
        uint64_t pause_ms = poll_pause_ms(s, expires_in_ms, passed_ms);
        if (pause_ms >= wait_ms - passed_ms)
            break;
        if (await_flag(s, &s->ended, pause_ms))
            return 0;
        int error = poll_job(s, ret_reply);
        if (error == MUSTER_EDENIED)
            return error;
        passed_ms = clock_ms() - begun_ms;
        passed_ms = passed_ms < wait_ms ? passed_ms : wait_ms;
        /* The job's end may still be on its way. */
        if (error == MUSTER_EGONE && wait_ms - passed_ms > CLIENT_TIMEOUT_MS)
            return await_flag(s, &s->ended, CLIENT_TIMEOUT_MS) ? 0 : MUSTER_EGONE;
    }
    return await_flag(s, &s->ended, wait_ms - passed_ms) ? 0 : MUSTER_ETIMEOUT;
}

/* Reports why the end is not known. */
static int report_wait_error(const struct single *s, int error, const muster_reply_t *reply)
{
    char id[MUSTER_ID_TEXT_BYTES];
    if (error == MUSTER_ETIMEOUT)
        return report_timeout(s);
    if (error != MUSTER_EGONE)
        return cli_reply_error(s->cli, error, reply, "");
    muster_id_format(s->ack.id, id);
    return cli_error(s->cli, error,
                     "the broker no longer has job %s: either it finished and was not retained, or "
                     "the broker's data was replaced, for example from a backup",
                     id);
}

/* Ctrl-C ends only the waiting, so the message says that the job continues. */
static void set_interrupt_message(uint64_t id)
{
    char text[MUSTER_ID_TEXT_BYTES];
    muster_id_format(id, text);
    interrupt_install_sigint_message(
        "job %s was not cancelled; to keep waiting, run: muster wait %s\n"
        "muster: to cancel it, run: muster cancel %s",
        text, text, text);
}

static int await_and_print_result(struct single *s, const struct new_job *job)
{
    if (wait_display_is_shown(&s->waiting))
        set_interrupt_message(s->ack.id);
    if (s->ack.duplicate)
        return await_and_print_existing_job(s);
    s->waiting.since_submit = true;
    muster_reply_t *reply = NULL;
    int ignored, status, error = await_end(s, job, &reply);
    wait_display_end(&s->waiting);
    if (error) {
        status = report_wait_error(s, error, reply);
        muster_reply_destroy(&reply);
        return status;
    }
    if (!s->cli->json)
        return print_job_result_or_error(s, s->state, s->code, s->message, buf_slice(&s->result));
    error = muster_get(s->cli->client, &s->ack.id, 1, cli_timeout_ms(s->cli), &reply);
    if (!error && field_is_job(field_first_entry(reply), reply, &ignored))
        status = print_job_from_reply(s, reply);
    else
        status = print_job_end_json(s, job);
    muster_reply_destroy(&reply);
    return status;
}

/* Converts the args to msgpack, and opens the client. Errors in the args are reported before a
 * broker is needed, unless they are so large that reading them in vain would take long. */
static int pack_args_and_connect(struct cli *cli, const char *word, struct buf *packed)
{
    const struct args_input input = {"submit", "ARGS", "{}", word};
    struct buf text;
    buf_init(&text, ARGS_INPUT_MAX);
    int status = args_input_read(cli, &input, &text);
    if (!status && text.len > LARGE_BYTES) {
        status = cli_open(cli);
        status = status ? status : check_args_size(cli, json_least(buf_slice(&text)), true);
    }
    status = status ? status : args_input_convert(cli, &input, buf_slice(&text), packed);
    buf_fini(&text);
    return status || cli->client ? status : cli_open(cli);
}

int submit_single(struct cli *cli, const struct submit_values *v, char **args, int count)
{
    struct buf packed;
    struct single s;
    buf_init(&packed, ARGS_INPUT_MAX);
    int status = pack_args_and_connect(cli, count > 1 ? args[1] : NULL, &packed);
    if (status) {
        buf_fini(&packed);
        return status;
    }
    single_init(&s, cli);
    s.raw = v->raw;
    struct new_job job = submit_job(v, args[0]);
    job.args = buf_slice(&packed);
    job.on_ack = on_ack;
    job.on_end = v->wait ? on_end : NULL;
    job.user = &s;
    status = submit_and_await_ack(&s, &job);
    if (!status)
        status = v->wait ? await_and_print_result(&s, &job) : print_id_and_duplicate_note(&s);
    muster_client_destroy(&cli->client); /* no callback runs after this */
    buf_fini(&s.result);
    buf_fini(&packed);
    return status;
}
