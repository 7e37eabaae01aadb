/* jobs.c: prints jobs as tables, lines or JSON, or a single one with its steps, attempts and log.
 */
#include "client/cli/jobs/jobs.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "client/cli/jobs/args_cell.h"
#include "client/cli/jobs/step_table.h"
#include "client/cli/term/job_progress.h"
#include "client/cli/term/table.h"
#include "client/lib/job_option.h"
#include "proto/base/compare.h"
#include "proto/base/limits.h"
#include "proto/base/os/clock.h"
#include "proto/json/json.h"

#define ANSWER_BYTES (32u << 20) /* half of what a broker's answer may have */
#define GATHER_MS    1000        /* a terminal's table gathers rows, so that it has one layout */
#define FEW_JOBS     8           /* not worth measuring before an order */

static const struct table_column attempt_columns[] = {
    {"ATTEMPT", "attempt", TABLE_NUMBER}, {"OUTCOME", "outcome", TABLE_TEXT},
    {"WORKER", "worker", TABLE_TEXT},     {"STARTED", "started_at", TABLE_TEXT},
    {"ENDED", "ended_at", TABLE_TEXT},    {"CODE", "code", TABLE_TEXT},
    {"MESSAGE", "message", TABLE_TEXT},   {0},
};

/* ---- one job ---- */

/* Adds "code: message" for an object that has them. */
static void add_error_text(json_t *job)
{
    json_t *error = json_object_get(job, "error");
    const char *code = json_string_value(json_object_get(error, "code"));
    const char *message = json_string_value(json_object_get(error, "message"));
    if (code)
        (void)json_object_set_new(
            job, "error_text",
            json_sprintf("%s%s%s", code, message && *message ? ": " : "", message ? message : ""));
}

bool job_is_held_back(struct slice reason)
{
    static const char *const reasons[] = {"limit", "rate",  "hold",     "turn",
                                          "group", "batch", "set_aside"};
    for (size_t i = 0; i < sizeof reasons / sizeof reasons[0]; i++)
        if (slice_is(reason, reasons[i]))
            return true;
    return false;
}

bool job_waits_for_step(struct slice reason)
{
    return slice_is(reason, "sleep") || slice_is(reason, "signal") || slice_is(reason, "call");
}

static void print_log(const struct cli *cli, const char *log)
{
    printf("\n%slog of the last attempt%s\n", cli_colour(cli, "bold"), cli_colour(cli, "reset"));
    while (*log) {
        size_t len = strcspn(log, "\n");
        char *line = strndup(log, len);
        printf("  ");
        cli_put(stdout, line ? line : "?", "\t");
        (void)putchar('\n');
        free(line);
        log += len + (log[len] == '\n');
    }
}

static void print_attempts(const struct cli *cli, const json_t *attempts)
{
    if (json_array_size(attempts) == 0)
        return;
    (void)putchar('\n');
    table_print(cli, attempt_columns, attempts);
    const json_t *last = json_array_get(attempts, json_array_size(attempts) - 1);
    const char *log = json_string_value(json_object_get(last, "log"));
    if (log && *log)
        print_log(cli, log);
}

/* Prints where the values of options come from: "kind: max_attempts, backoff". */
static void print_set_by(const struct cli *cli, json_t *set_by)
{
    static const char *const from[] = {"submit", "kind", "queue"};
    const char *title = "set_by", *key;
    json_t *who;
    for (size_t i = 0; i < sizeof from / sizeof from[0]; i++) {
        struct buf line;
        buf_init(&line, SIZE_MAX / 2);
        json_object_foreach(set_by, key, who)
        {
            if (json_is_string(who) && strcmp(json_string_value(who), from[i]) == 0)
                buf_printf(&line, "%s%s", line.len ? ", " : "", key);
        }
        if (line.len) {
            json_t *text = json_sprintf("%s: %.*s", from[i], SLICE_FMT(buf_slice(&line)));
            table_print_field(cli, TABLE_FIELD_WIDTH, title, text);
            json_decref(text);
            title = "";
        }
        buf_fini(&line);
    }
}

/* Prints a value of the submitter or the handler, as it was stored. */
static void print_value(const struct cli *cli, struct slice entry, const char *key)
{
    struct buf text;
    if (field_wire_token(entry, key).kind == WIRE_NIL)
        return;
    buf_init(&text, SIZE_MAX / 2);
    if (!msgpack_to_json(field_value(entry, key), &text) && !buf_append(&text, "", 1)) {
        printf("%s%-*s%s ", cli_colour(cli, "dim"), TABLE_FIELD_WIDTH, key,
               cli_colour(cli, "reset"));
        cli_put(stdout, (const char *)text.data, "");
        (void)putchar('\n');
    }
    buf_fini(&text);
}

static void print_progress(const struct cli *cli, const json_t *job)
{
    char text[JOB_PROGRESS_TEXT_BYTES];
    job_progress_format(job, clock_wall_ms(), text);
    json_t *value = *text ? json_string(text) : NULL;
    table_print_field(cli, TABLE_FIELD_WIDTH, "progress", value);
    json_decref(value);
}

static void print_unless_false(const struct cli *cli, const json_t *job, const char *key)
{
    if (!json_is_false(json_object_get(job, key)))
        table_print_field(cli, TABLE_FIELD_WIDTH, key, json_object_get(job, key));
}

/* Most jobs have none of these. */
static void print_group(const struct cli *cli, const json_t *job)
{
    for (enum job_option i = JOB_OPTION_FLOW; i <= JOB_OPTION_FLOW_END; i++) {
        const char *key = i < JOB_OPTION_FLOW_END ? job_option_rows[i].key : "blocked";
        print_unless_false(cli, job, key);
    }
}

bool jobs_print_one(const struct cli *cli, struct slice entry)
{
    static const char *const plain[] = {"id",       "kind",       "queue",        "state",
                                        "priority", "schedule",   "nominal_time", "created_at",
                                        "run_at",   "started_at", "finished_at",  "expires_at",
                                        "worker",   "stopping",   "failures",
#define SHOW_KEPT(key) #key,
#define SHOW_ALONE     SHOW_KEPT
#define SHOW_BOTH(key)
#define SHOW_SUBMIT(key)
#define JOB_OPTION(key, flag, KIND, member, place, ...) SHOW_##place(key)
#include "proto/model/job_options.def"
                                        "losses"};
    json_t *job = msgpack_to_jansson(entry);
    if (!job)
        return false;
    for (size_t i = 0; i < sizeof plain / sizeof plain[0]; i++)
        print_unless_false(cli, job, plain[i]);
    if (json_is_string(json_object_get(job, "unwatched")))
        printf("%-*s the worker does not enforce the %s option\n", TABLE_FIELD_WIDTH, "",
               json_string_value(json_object_get(job, "unwatched")));
    print_group(cli, job);
    print_progress(cli, job);
    const json_t *waits = json_object_get(job, "waits");
    table_print_field(cli, TABLE_FIELD_WIDTH, "waits", json_object_get(waits, "reason"));
    table_print_field(cli, TABLE_FIELD_WIDTH, "", json_object_get(waits, "text"));
    const json_t *error = json_object_get(job, "error");
    table_print_field(cli, TABLE_FIELD_WIDTH, "error", json_object_get(error, "code"));
    table_print_field(cli, TABLE_FIELD_WIDTH, "", json_object_get(error, "message"));
    print_set_by(cli, json_object_get(job, "set_by"));
    print_value(cli, entry, "args");
    if (field_job_ended_without_args(entry))
        printf("%s%-*s%s null, or not kept (see the broker's retain-args)\n",
               cli_colour(cli, "dim"), TABLE_FIELD_WIDTH, "args", cli_colour(cli, "reset"));
    print_value(cli, entry, "checkpoint");
    print_value(cli, entry, "result");
    step_table_print(cli, entry);
    print_attempts(cli, json_object_get(job, "attempts"));
    json_decref(job);
    return true;
}

/* ---- many jobs ---- */

void jobs_begin(struct jobs_out *out, const struct cli *cli, bool brief, unsigned wanted)
{
    *out = (struct jobs_out){.cli = cli, .brief = brief, .wanted = wanted, .page = json_array()};
    out->flushed_ms = clock_ms();
    if (cli->json)
        (void)putchar('[');
}

const char *jobs_error_text(int error)
{
    if (error == MUSTER_EGONE) /* the broker does not know which */
        return "not found; it was deleted, is past its retention period, or was never submitted";
    return error == MUSTER_ENOTFOUND ? "no such job" : err_text(error);
}

void jobs_miss(struct jobs_out *out, uint64_t id, int error)
{
    char text[MUSTER_ID_TEXT_BYTES];
    muster_id_format(id, text);
    jobs_flush(out);
    int status = cli_error(out->cli, error, "job %s: %s", text, jobs_error_text(error));
    out->status = out->status ? out->status : status;
}

/* An ended job may have failed before. */
static const char *why_idle(const struct jobs_out *out, enum job_state state)
{
    bool over = state == JOB_EXPIRED || state == JOB_CANCELLED;
    return out->retried && over ? "it cannot be retried, so submit it again" : out->idle;
}

void jobs_refuse(struct jobs_out *out, struct slice entry)
{
    const char *idle = why_idle(out, field_job_state(entry));
    jobs_flush(out);
    int status = cli_error(
        out->cli, MUSTER_ESTATE, "job %.*s is %.*s%s%s", SLICE_FMT(field_text(entry, "id")),
        SLICE_FMT(field_text(entry, "state")), idle ? ": " : "", idle ? idle : "");
    out->status = out->status ? out->status : status;
}

static void add_to_page(struct jobs_out *out, struct slice entry)
{
    json_t *job = msgpack_to_jansson(entry);
    if (!out->brief)
        (void)json_object_set_new(job, "args_text", args_cell(entry, out->searched));
    struct slice worker = out->shows_worker ? field_job_last_worker(entry) : SLICE_EMPTY;
    if (worker.len)
        (void)json_object_set_new(job, out->cli->terminal ? "last_worker" : "last_worker_piped",
                                  json_stringn((const char *)worker.data, worker.len));
    (void)json_array_append_new(out->page, job);
}

void jobs_take(struct jobs_out *out, struct slice entry)
{
    enum job_state state = field_job_state(entry);
    bool refused =
        !(out->wanted & 1u << state) || (out->strict && !field_bool(entry, "changed", true));
    out->unhappy =
        out->unhappy || state == JOB_PARKED || state == JOB_CANCELLED || state == JOB_EXPIRED;
    if (out->cli->json && out->count)
        (void)putchar(',');
    if (out->cli->json)
        cli_print_json_raw(entry);
    else if (!refused)
        add_to_page(out, entry);
    if (out->cli->json && out->read_only && !out->status) /* `wait` has printed the result */
        out->status = cli_check_result(out->cli, field_job_id(entry), field_value(entry, "result"));
    out->count++;
    if (refused)
        jobs_refuse(out, entry);
}

/* Prints a job as one line. */
static void print_brief(const struct jobs_out *out, const json_t *job)
{
    const char *state = json_string_value(json_object_get(job, "state"));
    const char *error = json_string_value(json_object_get(job, "error_text"));
    const char *id = json_string_value(json_object_get(job, "id"));
    const char *stopping = json_is_true(json_object_get(job, "stopping")) ? " (stopping)" : "";
    const char *already = json_is_false(json_object_get(job, "changed")) ? " already" : "";
    if (out->retried || (error && state && strcmp(error, state) == 0))
        error = NULL; /* it is over, or would only repeat "cancelled" */
    state = out->says ? out->says : state ? state : "?";
    const char *colour = table_state_colour(out->cli, state);
    cli_put(stdout, id ? id : "?", "");
    printf(" %s", colour);
    cli_put(stdout, state, "");
    printf("%s%s%s%s", *colour ? cli_colour(out->cli, "reset") : "", already, stopping,
           error ? "  " : "");
    cli_put(stdout, error ? error : "", "");
    (void)putchar('\n');
}

void jobs_flush(struct jobs_out *out)
{
    size_t index;
    json_t *job;
    if (out->sum)
        out->summed += json_array_size(out->page);
    json_array_foreach(out->page, index, job)
    {
        const char *reason = json_text(json_object_get(job, "waits"), "reason");
        if (job_is_held_back(slice_str(reason)) || job_waits_for_step(slice_str(reason)))
            (void)json_object_set_new(job, "waits_for", json_string(reason));
        add_error_text(job);
        if (out->brief && !out->sum)
            print_brief(out, job);
    }
    if (!out->brief)
        job_table_print(out->cli, &out->table, out->page);
    out->flushed_ms = clock_ms();
    (void)json_array_clear(out->page);
}

int jobs_add(struct jobs_out *out, const muster_reply_t *reply, const uint64_t *ids, size_t count)
{
    struct field_list jobs = field_list_of(reply);
    if (!jobs.left.data || (ids && jobs.count != count))
        return cli_error(out->cli, MUSTER_EPROTO,
                         "the broker's response does not include the requested jobs");
    for (uint32_t i = 0; jobs.count; i++) {
        struct slice entry;
        int error;
        if (!field_list_next(&jobs, &entry))
            return cli_unreadable(out->cli);
        if (!ids && !field_bool(entry, "changed", true))
            continue; /* an order for all matching jobs, which had nothing to do for this one */
        if (field_is_job(entry, reply, &error))
            jobs_take(out, entry);
        else if (ids)
            jobs_miss(out, ids[i], error);
    }
    if (out->brief || !out->cli->terminal || clock_ms() - out->flushed_ms >= GATHER_MS)
        jobs_flush(out);
    return 0;
}

int jobs_end(struct jobs_out *out)
{
    jobs_flush(out);
    if (out->cli->json)
        printf("]\n");
    json_decref(out->page);
    return out->status;
}

int jobs_request(const struct cli *cli, struct ask a, uint64_t timeout_ms,
                 muster_reply_t **ret_reply)
{
    ask_preview(&a, cli_list_preview(cli));
    return question_ask(cli->client, &a, timeout_ms, ret_reply);
}

/* Returns about the size that a job's preview would have with whole values. */
static uint64_t whole_job_bytes(struct slice job)
{
    struct field_list cuts = field_pairs_of(field_value(job, "cut"));
    uint64_t bytes = job.len;
    for (struct slice name, cut; field_pair_next(&cuts, &name, &cut);)
        bytes += field_number(cut, "bytes");
    return bytes;
}

size_t jobs_order_size(const struct cli *cli, const uint64_t *ids, size_t count)
{
    count = (size_t)min_u64(count, IDS_PER_REQUEST);
    if (cli_list_preview(cli) || count <= FEW_JOBS)
        return count;
    muster_reply_t *reply;
    /* Errors are left for the order to report. */
    (void)!cli_get_previews(cli, ids, count, cli_timeout_ms(cli), &reply);
    struct field_list jobs = field_list_of(reply);
    struct slice job;
    uint64_t bytes = 0;
    for (size_t i = 0; i < count && field_list_next(&jobs, &job); i++) {
        bytes += whole_job_bytes(job);
        if (i > 0 && bytes > ANSWER_BYTES)
            count = i;
    }
    muster_reply_destroy(&reply);
    return count;
}

int jobs_each(struct jobs_out *out, jobs_ask_fn *ask, void *user, const uint64_t *ids, size_t count,
              uint64_t timeout_ms)
{
    for (size_t at = 0, most = IDS_PER_REQUEST; at < count;) {
        size_t some = out->read_only ? (size_t)min_u64(count - at, most)
                                     : jobs_order_size(out->cli, ids + at, count - at);
        muster_reply_t *reply;
        int error = ask(user, ids + at, some, timeout_ms, &reply);
        if (error == MUSTER_ETOOBIG && out->read_only && some > 1) {
            muster_reply_destroy(&reply);
            most = some / 2;
            continue;
        }
        int status = 0;
        if (reply && reply_body(reply).len)
            status = jobs_add(out, reply, ids + at, some);
        if (!status && error)
            status = cli_reply_error(out->cli, error, reply,
                                     reply && error == MUSTER_ETIMEOUT
                                         ? "timed out waiting for the jobs to finish"
                                         : "");
        muster_reply_destroy(&reply);
        if (status)
            return status;
        at += some;
    }
    return 0;
}
