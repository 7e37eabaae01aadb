/* submit.c: submits one job per request, and answers once it is on the broker's disk. */
#include <stdio.h>
#include <stdlib.h>

#include "client/input/ndjson.h"
#include "client/lib/client.h"
#include "client/web/api/submit.h"
#include "client/web/http/params.h"
#include "client/web/request/admission.h"
#include "client/web/request/pending.h"
#include "client/web/request/redact.h"
#include "client/web/request/submit_queue.h"
#include "client/web/request/token_scope.h"
#include "client/web/routes.h"
#include "client/web/web.h"
#include "proto/base/os/clock.h"

#define NOT_STORED "; the job was not stored"

/* A job being submitted. It outlives its request if that is answered because of a timeout. */
struct submit {
    struct pending pending;
    struct queued_submit queued;
    uint64_t batch;   /* the job's submit_batch_name_hash() */
    bool handed_over; /* the client's handle has accepted the job */
    char kind[NAME_MAX_BYTES + 1], queue[NAME_MAX_BYTES + 1];
};

static void submit_free(struct submit *s)
{
    list_remove(&s->queued.link);
    free(s);
}

static void add_job_location_header(struct request *r, uint64_t job)
{
    char id[MUSTER_ID_TEXT_BYTES], path[MUSTER_ID_TEXT_BYTES + 16];
    muster_id_format(job, id);
    (void)snprintf(path, sizeof path, "/v1/jobs/%s", id);
    add_location_header(r, path);
}

const char *submit_error_suffix(int error)
{
    switch (error) {
    case MUSTER_ETIMEOUT:
        return "; the job may have been stored; it is safe to repeat the request if it has an "
               "idempotency key";
    case MUSTER_EPARKED_FULL:
        return "; retry or delete parked jobs, or raise the broker's parked-bytes limit" NOT_STORED;
    case MUSTER_EDISK_RESERVE:
    case MUSTER_ENOSPACE:
        return "; free some disk space for the broker or its database" NOT_STORED;
    case MUSTER_ELANES:
        return "; use fewer queues and kinds" NOT_STORED;
    case MUSTER_ESHARD_AWAY:
        return NOT_STORED;
    default:
        return "";
    }
}

static void answer_refused(struct request *r, const struct muster_ack *ack)
{
    if (ack->error == MUSTER_EDENIED)
        admission_log_refusal(r, ack->text);
    answer_problem(r, ack->error, "%s%s", ack->text ? ack->text : "",
                   submit_error_suffix(ack->error));
    if (ack->error == MUSTER_ECONFLICT && ack->id)
        add_job_location_header(r, ack->id);
}

uint64_t submit_batch_name_hash(const struct request *r, const struct new_job *job)
{
    struct slice name = job_option_text(&job->options, JOB_OPTION_batch);
    return name.len ? signed_token_hash_batch_name(r->grant.token, name) : 0;
}

void submit_format_watch_tokens(const struct request *r, uint64_t job, uint64_t batch,
                                char ret[SUBMIT_TOKENS_BYTES])
{
    char token[SIGNED_TOKEN_TEXT_BYTES];
    uint64_t until_unix = (clock_wall_ms() + r->web->options.watch_ms) / 1000;
    grant_make_watch_token(&r->grant, job, until_unix, token);
    size_t used = (size_t)snprintf(ret, SUBMIT_TOKENS_BYTES, ",\"watch_token\":\"%s\"", token);
    if (!batch)
        return;
    grant_make_watch_token(&r->grant, batch, until_unix, token);
    (void)snprintf(ret + used, SUBMIT_TOKENS_BYTES - used, ",\"batch_watch_token\":\"%s\"", token);
}

/* Answers with the stored job's ID. Kinds and queues contain no characters that need escaping in
 * JSON. */
static void answer_stored(struct request *r, const struct submit *s, const struct muster_ack *ack)
{
    char id[MUSTER_ID_TEXT_BYTES], watch[SUBMIT_TOKENS_BYTES];
    struct buf text;
    muster_id_format(ack->id, id);
    submit_format_watch_tokens(r, ack->id, s->batch, watch);
    buf_init(&text, 1024);
    (void)buf_printf(&text, "{\"id\":\"%s\",\"kind\":\"%s\",\"queue\":\"%s\",\"duplicate\":%s%s}\n",
                     id, s->kind, s->queue, ack->duplicate ? "true" : "false", watch);
    http_answer(r, ack->duplicate ? 200 : 201, "application/json", &text);
    add_job_location_header(r, ack->id);
}

static void on_ack(void *user, const struct muster_ack *ack)
{
    struct submit *s = user;
    struct request *r = s->pending.request;
    pending_remove(&s->pending);
    if (r && ack->error)
        answer_refused(r, ack);
    else if (r)
        answer_stored(r, s, ack);
    submit_free(s);
}

/* Withdraws the job if it was not sent yet; otherwise, it may still be stored. */
static void on_timeout(struct pending *p, int error)
{
    struct submit *s = CONTAINER_OF(p, struct submit, pending);
    struct request *r = p->request;
    error = error ? error : submit_timeout_cause(r->web);
    p->request = NULL;
    if (s->handed_over && !client_take_back(r->web->client, on_ack, s)) {
        answer_problem(r, MUSTER_ETIMEOUT, "%s%s", pending_error_text(r, error),
                       submit_error_suffix(MUSTER_ETIMEOUT));
        return;
    }
    /* The job was certainly not stored, and a timeout (504) would say that it may have been. */
    answer_problem(r, error == MUSTER_ETIMEOUT ? MUSTER_EBUSY : error, "%s" NOT_STORED,
                   pending_error_text(r, error));
    submit_free(s);
}

int submit_send(struct web *w, struct new_job *job, char *why, size_t why_size)
{
    struct muster_client_status status;
    int error = muster_client_status(w->client, &status);
    if (error)
        return error;
    job->nonblocking = true;
    job->withdrawable = true;
    error = status.connected ? client_submit(w->client, job) : MUSTER_EFULL;
    if (error != MUSTER_ETOOBIG)
        return error;
    uint32_t max_payload = client_max_payload(w->client);
    if (job->args.len > max_payload)
        (void)snprintf(why, why_size, "args: " ARGS_TOO_BIG, job->args.len, max_payload);
    return error;
}

int submit_timeout_cause(const struct web *w)
{
    struct muster_client_status status;
    int error = muster_client_status(w->client, &status);
    if (error)
        return error;
    /* with several brokers, only the one that the job belongs to may be unavailable */
    bool away = !status.connected || client_awaited(w->client, NULL);
    return away ? MUSTER_ENOBROKER : status.error ? status.error : MUSTER_ETIMEOUT;
}

struct new_job submit_defaults_with_traceparent(const struct request *r)
{
    struct new_job job = {.options = job_options_none};
    const char *trace = http_header(r, "traceparent");
    char why[JOB_OPTION_WHY_SIZE];
    if (trace)
        (void)!job_option_set(&job.options, JOB_OPTION_traceparent, trace, why);
    return job;
}

bool submit_parse_idempotency_key(struct request *r, size_t most, char ret[KEY_MAX_BYTES + 1])
{
    struct job_options any = job_options_none;
    char why[JOB_OPTION_WHY_SIZE];
    const char *text = http_header(r, "Idempotency-Key");
    size_t len = text ? strlen(text) : 0;
    *ret = '\0';
    if (!text)
        return true;
    bool quoted = len >= 2 && text[0] == '"' && text[len - 1] == '"';
    const char *at = quoted ? text + 1 : text, *end = quoted ? text + len - 1 : text + len;
    for (len = 0; at < end && len < most; at++) {
        if (quoted && *at == '\\' && at + 1 < end && strchr("\\\"", at[1]))
            at++; /* skips the backslash of an escape, as in RFC 8941 */
        ret[len++] = *at;
    }
    ret[len] = '\0';
    if (len == 0 || at < end) {
        answer_problem(r, MUSTER_EINVAL, "the Idempotency-Key header must be 1 to %zu bytes long",
                       most);
        return false;
    }
    if (!job_option_set(&any, JOB_OPTION_idempotency_key, ret, why))
        return true;
    answer_problem(r, MUSTER_EINVAL, "invalid Idempotency-Key header: %s", why);
    return false;
}

/* Gives the job the key from the header Idempotency-Key. Returns false after answering with an
 * error, if the key is invalid or differs from the body's. */
static bool apply_idempotency_key(struct request *r, struct ndjson_line *line)
{
    struct job_options *options = &line->job.options;
    const struct job_value *own = &options->values[JOB_OPTION_idempotency_key];
    char given[KEY_MAX_BYTES + 1], why[JOB_OPTION_WHY_SIZE];
    if (!submit_parse_idempotency_key(r, KEY_MAX_BYTES, given))
        return false;
    if (!*given || (own->text && slice_is(slice_of(own->text, own->number), given)))
        return true;
    if (own->text) {
        answer_problem(r, MUSTER_EINVAL,
                       "the Idempotency-Key header differs from idempotency_key in the body");
        return false;
    }
    char *key = memcpy(line->texts[JOB_OPTION_idempotency_key], given, strlen(given) + 1);
    /* The key was checked above. */
    (void)!job_option_set(options, JOB_OPTION_idempotency_key, key, why);
    return true;
}

/* Submits the job; on_ack() answers. Returns false if there is no room: then the job waits, and the
 * body is parsed again later. */
static bool send_job(struct submit *s, struct new_job *job)
{
    struct request *r = s->pending.request;
    const struct job_value *queue = &job->options.values[JOB_OPTION_queue];
    char why[ACCESS_WHY_BYTES] = "";
    (void)snprintf(s->kind, sizeof s->kind, "%s", job->kind);
    (void)snprintf(s->queue, sizeof s->queue, "%.*s", (int)queue->number, queue->text);
    job->on_ack = on_ack;
    job->user = s;
    s->batch = submit_batch_name_hash(r, job);
    int error = client_check_shard(r->web->client, job);
    error = error ? error : submit_send(r->web, job, why, sizeof why);
    if (error == MUSTER_EFULL) {
        submit_queue_add(r->web, &s->queued);
        return false;
    }
    list_remove(&s->queued.link);
    s->handed_over = !error;
    if (error)
        on_ack(s, &(struct muster_ack){.error = error, .text = *why ? why : err_text(error)});
    return true;
}

/* Parses the body as a job, into web.line. Returns false after answering. */
static bool parse_and_authorize_job(struct request *r)
{
    struct ndjson_line *line = &r->web->line;
    const struct new_job template = submit_defaults_with_traceparent(r);
    char why[512];
    line->alone = true;
    line->gets_key = http_header(r, "Idempotency-Key") != NULL;
    if (!r->body.len)
        answer_problem(
            r, MUSTER_EINVAL,
            "the body is empty; send a job, such as {\"kind\": \"email.send\", \"args\": {}}");
    else if (ndjson_parse(line, (const char *)r->body.data, r->body.len, &template, why,
                          sizeof why) ||
             redact_check_input(line->job.args, why, sizeof why))
        answer_problem(r, MUSTER_EINVAL, "%s", why);
    else if (!token_scope_allows_submit(r, &line->job, why, sizeof why))
        answer_problem(r, MUSTER_EDENIED, "%s", why);
    else
        return apply_idempotency_key(r, line) &&
               param_flag(r, "temporary_key", &line->job.temporary_key);
    return false;
}

/* Tries again to submit a job that has waited for room. The body is parsed anew, since all requests
 * share web.line. */
static bool retry_submit(struct queued_submit *waiting)
{
    struct submit *s = CONTAINER_OF(waiting, struct submit, queued);
    struct request *r = s->pending.request;
    if (parse_and_authorize_job(r))
        return send_job(s, &r->web->line.job);
    pending_remove(&s->pending);
    submit_free(s);
    return true;
}

void web_submit(struct request *r)
{
    struct muster_client_status status;
    if (!parse_and_authorize_job(r))
        return;
    /* Accepts nothing while no broker is available, so that the job is certainly not stored. */
    int error = muster_client_status(r->web->client, &status);
    if (error || !status.connected) {
        answer_broker_error(r, error ? error : MUSTER_ENOBROKER, NULL, "the job was not stored");
        return;
    }
    struct submit *s = calloc(1, sizeof *s);
    if (!s) {
        answer_problem(r, MUSTER_ENOMEM, "the job was not stored");
        return;
    }
    s->pending.late = on_timeout;
    s->queued.again = retry_submit;
    list_init(&s->queued.link);
    pending_start_timeout(&s->pending, r, 0);
    (void)send_job(s, &r->web->line.job);
}
