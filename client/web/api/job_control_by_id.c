/* job_control_by_id.c: orders for a list of jobs, and exporting these jobs as lines that can be
 * submitted again. */
#include "client/web/api/job_control_by_id.h"

#include <inttypes.h>
#include <stdlib.h>

#include "client/lib/reply_fields.h"
#include "client/web/http/params.h"
#include "client/web/request/audit.h"
#include "client/web/request/pending.h"
#include "client/web/request/redact.h"
#include "client/web/request/token_scope.h"
#include "client/web/routes.h"
#include "client/web/web.h"
#include "proto/base/limits.h"
#include "proto/json/json.h"
#include "proto/wire/map_writer.h"

#define BODY     "an object with 1 to 1000 job IDs, such as {\"ids\": [\"6h8jeybb000r0\"]}"
#define TEXT_MAX ((size_t)1 << 30) /* the reply is already in memory */

struct id_order {
    enum muster_parked_action action; /* 0: cancel */
    bool unless_running;
    uint64_t done, running;
    uint32_t count, refused_count;
    struct buf refused; /* msgpack maps */
    uint64_t ids[IDS_PER_REQUEST];
};

static void id_order_free(struct request *r)
{
    struct id_order *c = r->state;
    buf_fini(&c->refused);
    free(c);
    r->state = NULL;
}

/* ---- the body ---- */

static bool has_id(const struct id_order *c, uint64_t id)
{
    for (uint32_t i = 0; i < c->count; i++)
        if (c->ids[i] == id)
            return true;
    return false;
}

/* Reads one ID of the body, and adds it unless it is a duplicate. Returns false after answering
 * with an error. */
static bool parse_and_add_id(struct request *r, struct id_order *c, struct wire_reader *from)
{
    char text[256];
    uint64_t id;
    struct wire_token token;
    if (wire_read(from, &token) || token.kind != WIRE_STR) {
        answer_problem(r, MUSTER_EINVAL, "the body must be " BODY);
        return false;
    }
    (void)snprintf(text, sizeof text, "%.*s", SLICE_FMT(token.bytes));
    if (!param_parse_job_id(r, "each entry in ids", text, &id))
        return false;
    if (!has_id(c, id))
        c->ids[c->count++] = id;
    return true;
}

static bool parse_ids(struct request *r, struct id_order *c, struct slice body)
{
    struct wire_reader from = {body};
    struct wire_token map, key, ids;
    if (wire_read(&from, &map) || map.kind != WIRE_MAP || map.count != 1 ||
        wire_read(&from, &key) || key.kind != WIRE_STR || !slice_is(key.bytes, "ids") ||
        wire_read(&from, &ids) || ids.kind != WIRE_ARRAY || !ids.count ||
        ids.count > IDS_PER_REQUEST) {
        answer_problem(r, MUSTER_EINVAL, "the body must be " BODY);
        return false;
    }
    for (uint32_t i = 0; i < ids.count; i++)
        if (!parse_and_add_id(r, c, &from))
            return false;
    return true;
}

/* Parses the body's IDs into a new struct id_order in r->state. Returns false after answering with
 * an error. */
static bool parse_ids_body(struct request *r)
{
    char why[256] = "";
    struct buf body;
    struct id_order *c = calloc(1, sizeof *c);
    if (!c) {
        answer_problem(r, MUSTER_ENOMEM, "%s", "");
        return false;
    }
    r->state = c;
    r->on_end = id_order_free;
    buf_init(&c->refused, TEXT_MAX);
    buf_init(&body, r->body.len * 2 + 64);
    int error = json_to_msgpack((const char *)r->body.data, r->body.len, &body, why, sizeof why);
    if (error)
        answer_problem(r, error, "%s", why);
    bool read = !error && parse_ids(r, c, buf_slice(&body));
    buf_fini(&body);
    return read;
}

/* ---- the result for each job ---- */

static void add_refusal(struct id_order *c, uint64_t id, int error, const char *text)
{
    char name[MUSTER_ID_TEXT_BYTES];
    muster_id_format(id, name);
    struct map_writer job = wire_map_begin(&c->refused);
    wire_cstr(put_key(&job, "id"), name);
    struct map_writer why = wire_map_begin(put_key(&job, "error"));
    wire_cstr(put_key(&why, "code"), err_code(error));
    wire_cstr(put_key(&why, "message"), text);
    wire_map_end(&why);
    wire_map_end(&job);
    c->refused_count++;
}

static void add_state_refusal(struct id_order *c, uint64_t id, struct slice job)
{
    char text[128];
    (void)snprintf(text, sizeof text, "the job is %.*s", SLICE_FMT(field_text(job, "state")));
    add_refusal(c, id, MUSTER_ESTATE, text);
}

const char *order_action_past_tense(enum muster_parked_action action)
{
    return !action ? "cancelled" : action == MUSTER_PARKED_DELETE ? "deleted" : "retried";
}

/* Answers with the counts and the refused jobs, for example {"retried": 2, "refused": [{"id": ID,
 * "error": {"code": "gone", "message": "..."}}]}. */
static void answer_counts(struct request *r)
{
    struct id_order *c = r->state;
    struct buf map;
    buf_init(&map, TEXT_MAX);
    struct map_writer answer = wire_map_begin(&map);
    put_number(&answer, order_action_past_tense(c->action), c->done);
    if (!c->action)
        put_number(&answer, "running", c->running);
    wire_array(put_key(&answer, "refused"), c->refused_count);
    wire_raw(&map, buf_slice(&c->refused));
    wire_map_end(&answer);
    if (map.error || c->refused.error)
        answer_problem(r, MUSTER_ENOMEM, "%s", "");
    else
        answer_msgpack(r, 200, buf_slice(&map));
    buf_fini(&map);
}

void answer_order_incomplete(struct request *r, int error, const muster_reply_t *reply,
                             uint64_t count, enum muster_parked_action action)
{
    char about[128];
    (void)snprintf(about, sizeof about,
                   "the request stopped early (%" PRIu64 " %s so far; "
                   "repeat it for the remaining jobs)",
                   count, order_action_past_tense(action));
    answer_broker_error(r, error, reply, about);
}

static void answer_counts_or_error(struct request *r, int error)
{
    const struct id_order *c = r->state;
    if (error)
        answer_order_incomplete(r, error, NULL, c->done, c->action);
    else
        answer_counts(r);
}

/* Counts a job as done or refused. After a delete, the broker reports the job as missing, which
 * means success. */
static void count_job_result(struct id_order *c, uint64_t id, struct slice job,
                             const muster_reply_t *reply)
{
    int error;
    bool exists = field_is_job(job, reply, &error);
    bool deletes = c->action == MUSTER_PARKED_DELETE;
    if (!exists && deletes && (error == MUSTER_EGONE || error == MUSTER_ENOTFOUND)) {
        c->done++;
    } else if (!exists) {
        add_refusal(c, id, error, problem_text(error));
    } else if (deletes || (c->action && !field_bool(job, "changed", true)) ||
               (!c->action && field_job_state(job) != JOB_CANCELLED)) {
        add_state_refusal(c, id, job);
    } else {
        c->done++;
        if (field_bool(job, "stopping", false))
            c->running++;
    }
}

static void on_order_reply(struct request *r, int error, muster_reply_t *reply)
{
    struct id_order *c = r->state;
    struct field_list jobs = field_list_of(reply);
    struct slice job;
    if (!jobs.count) {
        answer_broker_error(r, error ? error : MUSTER_EPROTO, reply, "");
        return;
    }
    for (uint32_t i = 0; i < c->count && field_list_next(&jobs, &job); i++)
        count_job_result(c, c->ids[i], job, reply);
    answer_counts_or_error(r, error);
}

static void send_order(struct request *r)
{
    struct id_order *c = r->state;
    struct ask a =
        c->action ? ask_parked(c->action, c->ids, c->count) : ask_cancel(c->ids, c->count);
    if (c->unless_running)
        a.request.cancel.unless_running = true;
    ask_preview(&a, PREVIEW_MIN);
    if (c->count)
        pending_ask(r, &a, on_order_reply);
    else
        answer_counts(r);
}

/* Treats jobs in queues that the token cannot reach as nonexistent. */
static bool job_exists_in_scope(const struct request *r, struct slice job,
                                const muster_reply_t *reply, int *ret_error)
{
    if (!field_is_job(job, reply, ret_error))
        return false;
    *ret_error = MUSTER_EGONE;
    return grant_reaches_queue(&r->grant, field_text(job, "queue"));
}

/* Refuses the jobs that are missing, out of the token's scope, or in the wrong state for a delete,
 * and sends the order for the others. */
static void filter_jobs_and_send_order(struct request *r, int error, muster_reply_t *reply)
{
    struct id_order *c = r->state;
    struct field_list jobs = field_list_of(reply);
    struct slice job;
    uint32_t left = 0;
    if (!jobs.count) {
        answer_broker_error(r, error ? error : MUSTER_EPROTO, reply, "");
        return;
    }
    for (uint32_t i = 0; i < c->count && field_list_next(&jobs, &job); i++) {
        if (!job_exists_in_scope(r, job, reply, &error))
            add_refusal(c, c->ids[i], error, problem_text(error));
        else if (c->action == MUSTER_PARKED_DELETE && field_job_state(job) != JOB_PARKED)
            add_state_refusal(c, c->ids[i], job);
        else
            c->ids[left++] = c->ids[i];
    }
    c->count = left;
    send_order(r);
}

/* Parses an order whose body lists the jobs, and records it for the audit. Returns NULL after
 * answering with an error. */
static struct id_order *parse_and_audit_ids(struct request *r, enum muster_parked_action action)
{
    size_t allowed_params = (http_param(r, "from_start") ? 1u : 0u) +
                            (http_param(r, "new_keys") ? 1u : 0u) +
                            (http_param(r, "unless_running") ? 1u : 0u);
    if (r->param_count > allowed_params) {
        answer_problem(r, MUSTER_EINVAL,
                       "select jobs either in the body or with query parameters, not both");
        return NULL;
    }
    if (!parse_ids_body(r))
        return NULL;
    struct id_order *c = r->state;
    audit_record_job_ids(r, c->ids, c->count);
    c->action = action;
    return c;
}

bool try_order_by_ids(struct request *r, enum muster_parked_action action)
{
    if (!r->body.len)
        return false;
    struct id_order *c = parse_and_audit_ids(r, action);
    if (!c || !param_flag(r, "unless_running", &c->unless_running))
        return true;
    struct ask a = ask_get(c->ids, c->count);
    ask_preview(&a, PREVIEW_MIN);
    if (action == MUSTER_PARKED_DELETE || !grant_is_unrestricted(&r->grant))
        pending_ask(r, &a, filter_jobs_and_send_order);
    else
        send_order(r);
    return true;
}

/* ---- finished jobs ---- */

static void on_delete_finished_reply(struct request *r, int error, muster_reply_t *reply)
{
    struct id_order *c = r->state;
    struct field_list jobs = field_list_of(reply);
    struct slice job;
    if (error && !jobs.count) {
        answer_broker_error(r, error, reply, "");
        return;
    }
    for (int why; field_list_next(&jobs, &job);) {
        if (field_bool(job, "deleted", false))
            c->done++;
        else if (!field_is_job(job, reply, &why))
            add_refusal(c, field_job_id(job), why,
                        why == MUSTER_ESTATE ? "the job has not finished" : problem_text(why));
    }
    answer_counts_or_error(r, error);
}

void web_delete_finished(struct request *r)
{
    const struct id_order *c = parse_and_audit_ids(r, MUSTER_PARKED_DELETE);
    if (!c)
        return;
    struct ask a = ask_delete(c->ids, c->count, grant_queues(&r->grant));
    pending_ask(r, &a, on_delete_finished_reply);
}

/* ---- export ---- */

/* Whether a copy of the job inherits this option. It keeps the job's group and unique key, and
 * every value that the submit chose instead of a default. */
static bool is_inherited(struct slice job, struct slice set_by, enum job_option option)
{
    const struct job_option_row *row = &job_option_rows[option];
    if (option >= JOB_OPTION_FLOW && option < JOB_OPTION_BATCHES)
        return field_text(job, row->key).len || field_bool(job, row->key, false);
    if (!row->defaults.bit || !field_value(job, row->key).len)
        return false;
    return slice_is(field_text(set_by, row->key), "submit");
}

/* Writes the job as a line for `muster submit --file`, without defaults. */
static void write_export_line(const struct grant *g, struct slice job, struct buf *map,
                              struct buf *out)
{
    struct slice set_by = field_value(job, "set_by");
    buf_reset(map);
    struct map_writer line = wire_map_begin(map);
    wire_raw(put_key(&line, "kind"), field_value(job, "kind"));
    wire_raw(put_key(&line, "queue"), field_value(job, "queue"));
    wire_raw(put_key(&line, "args"), field_value(job, "args"));
    for (enum job_option i = 0; i < JOB_OPTIONS; i++) {
        const char *key = job_option_rows[i].key;
        if (is_inherited(job, set_by, i))
            wire_raw(put_key(&line, key), field_value(job, key));
    }
    wire_map_end(&line);
    if (redact_to_json_for_scope(buf_slice(map), grant_queues(g), out) || buf_append(out, "\n", 1))
        out->error = out->error ? out->error : MUSTER_EPROTO;
}

static void on_export_reply(struct request *r, int error, muster_reply_t *reply)
{
    struct field_list jobs = field_list_of(reply);
    struct slice lacking = SLICE_EMPTY;
    struct slice job;
    struct buf map, lines;
    if (!jobs.count) {
        answer_broker_error(r, error ? error : MUSTER_EPROTO, reply, "");
        return;
    }
    buf_init(&map, TEXT_MAX);
    buf_init(&lines, TEXT_MAX);
    while (field_list_next(&jobs, &job)) {
        if (!job_exists_in_scope(r, job, reply, &error))
            continue;
        if (field_job_ended_without_args(job))
            lacking = field_text(job, "id");
        write_export_line(&r->grant, job, &map, &lines);
    }
    if (lacking.len)
        answer_problem(r, MUSTER_ESTATE,
                       "cannot export job %.*s: its args were null or were not kept after it "
                       "finished (see the retain-args setting)",
                       SLICE_FMT(lacking));
    else if (lines.error)
        answer_problem(r, lines.error, "%s", "");
    else
        http_answer(r, 200, "application/x-ndjson", &lines);
    buf_fini(&map);
    buf_fini(&lines);
}

void web_export(struct request *r)
{
    if (!parse_ids_body(r))
        return;
    struct id_order *c = r->state;
    struct ask a = ask_get(c->ids, c->count);
    pending_ask(r, &a, on_export_reply);
}
