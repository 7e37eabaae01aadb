/* job_control.c: cancels, retries and deletes a single job or all that match a filter
 * (job_control_by_id.c: those listed in the body); pauses and resumes queues. */
#include <inttypes.h>
#include <stdlib.h>

#include "client/lib/reply_fields.h"
#include "client/web/api/job_control_by_id.h"
#include "client/web/http/params.h"
#include "client/web/request/pending.h"
#include "client/web/request/token_scope.h"
#include "client/web/routes.h"
#include "client/web/web.h"
#include "proto/base/limits.h"
#include "proto/wire/wire.h"

/* ---- one job ---- */

/* Answers with the job if the order had an effect, or nothing was left to do; with 409 if the job's
 * state does not allow it. */
static void tell_ordered(struct request *r, int error, muster_reply_t *reply, unsigned wanted,
                         const char *idle)
{
    struct slice job = field_first_entry(reply);
    if (!job.len) {
        answer_broker_error(r, error ? error : MUSTER_EPROTO, reply, "");
    } else if (!field_is_job(job, reply, &error)) {
        answer_no_job(r, error);
    } else if (wanted & 1u << field_job_state(job)) {
        answer_msgpack(r, 200, job);
    } else {
        answer_problem(r, MUSTER_ESTATE, "job %s is %.*s: %s", r->name,
                       SLICE_FMT(field_text(job, "state")), idle);
    }
}

static void cancelled(struct request *r, int error, muster_reply_t *reply)
{
    tell_ordered(r, error, reply, 1u << JOB_CANCELLED, "there is nothing to cancel");
}

void web_cancel(struct request *r)
{
    uint64_t id;
    if (!param_path_id(r, &id))
        return;
    struct ask a = ask_cancel(&id, 1);
    pending_ask(r, &a, cancelled);
}

/* The states of a job that an order has sent on its way. */
static unsigned on_its_way(const muster_reply_t *reply)
{
    bool changed = field_bool(field_first_entry(reply), "changed", true);
    return changed ? 1u << JOB_SCHEDULED | 1u << JOB_READY | 1u << JOB_RUNNING : 0;
}

static void made_due(struct request *r, int error, muster_reply_t *reply)
{
    tell_ordered(r, error, reply, on_its_way(reply), "it does not wait for a time");
}

void web_run_now(struct request *r)
{
    uint64_t id;
    if (!param_path_id(r, &id))
        return;
    struct ask a = ask_parked(MUSTER_PARKED_RUN_DELAYED, &id, 1);
    pending_ask(r, &a, made_due);
}

static void retried(struct request *r, int error, muster_reply_t *reply)
{
    tell_ordered(r, error, reply, on_its_way(reply), "it has not failed, or it has expired");
}

/* Returns false after answering. */
static bool retry_action(struct request *r, enum muster_parked_action *ret)
{
    bool from_start = false;
    if (!param_flag(r, "from_start", &from_start))
        return false;
    *ret = from_start ? MUSTER_PARKED_FROM_START : MUSTER_PARKED_RUN_NOW;
    return true;
}

void web_retry(struct request *r)
{
    uint64_t id;
    enum muster_parked_action action;
    if (!param_path_id(r, &id) || !retry_action(r, &action))
        return;
    struct ask a = ask_parked(action, &id, 1);
    pending_ask(r, &a, retried);
}

/* Deleted jobs are reported as no longer existing. */
static void deleted(struct request *r, int error, muster_reply_t *reply)
{
    int ignored;
    struct buf text;
    if (error || field_is_job(field_first_entry(reply), reply, &ignored)) {
        answer_broker_error(r, error ? error : MUSTER_ESTATE, reply, r->name);
        return;
    }
    buf_init(&text, 128);
    (void)buf_printf(&text, "{\"id\":\"%s\",\"deleted\":true}\n", r->name);
    http_answer(r, 200, "application/json", &text);
}

/* Parked and finished jobs need different requests, so this gets the job first. */
static void delete_found(struct request *r, int error, muster_reply_t *reply)
{
    struct slice job = field_first_entry(reply);
    uint64_t id;
    if (!job.len || !field_is_job(job, reply, &error) || field_job_state(job) < JOB_COMPLETED) {
        tell_ordered(r, error, reply, 0, "only parked and finished jobs can be deleted");
        return;
    }
    if (!param_path_id(r, &id))
        return;
    struct ask a = field_job_state(job) == JOB_PARKED ? ask_parked(MUSTER_PARKED_DELETE, &id, 1)
                                                      : ask_delete(&id, 1, NULL);
    pending_ask(r, &a, deleted);
}

void web_delete(struct request *r)
{
    uint64_t id;
    if (!param_path_id(r, &id))
        return;
    struct ask a = ask_get(&id, 1);
    pending_ask(r, &a, delete_found);
}

/* ---- all that match ---- */

/* An order is carried out in slices, so that the brokers can serve others in between. */
struct order {
    struct muster_filter filter;      /* borrows from the request */
    const char *group_key, *batch;    /* the same; NULL: any */
    enum muster_parked_action action; /* 0: cancel */
    uint64_t count, running;
    struct ask slice; /* the current one */
};

static void order_free(struct request *r)
{
    free(r->state);
    r->state = NULL;
}

static void tell_count(struct request *r)
{
    const struct order *o = r->state;
    struct buf text;
    buf_init(&text, 128);
    (void)buf_printf(&text, "{\"%s\":%" PRIu64, order_count_name(o->action), o->count);
    if (!o->action)
        (void)buf_printf(&text, ",\"running\":%" PRIu64, o->running);
    (void)buf_printf(&text, "}\n");
    http_answer(r, 200, "application/json", &text);
}

static void ask_slice(struct request *r, const muster_reply_t *before);

static void on_slice(struct request *r, int error, muster_reply_t *reply)
{
    struct order *o = r->state;
    r->skipped = error ? error : r->skipped;
    if (ask_redirect_to_next(r->web->client, &o->slice, error, reply)) {
        pending_ask(r, &o->slice, on_slice);
        return;
    }
    if (error && !(reply && reply->partial)) {
        answer_order_incomplete(r, error, reply, o->count, o->action);
        return;
    }
    if (o->action) {
        struct field_list jobs = field_list_of(reply);
        struct slice job;
        while (field_list_next(&jobs, &job))
            o->count += field_bool(job, "changed", true);
    } else {
        ask_cancelled(r->web->client, &o->slice, reply);
        o->count += field_number(reply_body(reply), "cancelled");
        o->running += field_number(reply_body(reply), "running");
    }
    if (muster_reply_more(reply, o->action ? &o->filter.after : NULL))
        ask_slice(r, reply);
    else if (r->skipped)
        answer_order_incomplete(r, r->skipped, NULL, o->count, o->action);
    else
        tell_count(r);
}

static void ask_slice(struct request *r, const muster_reply_t *before)
{
    struct order *o = r->state;
    o->slice =
        o->action ? ask_parked_all(o->action, &o->filter) : ask_cancel_all(&o->filter, before);
    if (o->action)
        o->slice.request.parked.group_key = slice_str(o->group_key);
    else
        o->slice.request.cancel.group_key = slice_str(o->group_key);
    if (o->action && r->skipped) /* not to wait for it at every slice */
        o->slice.whom = ASK_CONNECTED;
    ask_only_batch(&o->slice, o->batch);
    pending_ask(r, &o->slice, on_slice);
}

/* Orders for all jobs need an explicit parameter. */
static void order_all(struct request *r, enum muster_parked_action action)
{
    struct muster_filter filter = {0};
    const char *group_key, *batch;
    bool all = false;
    if (job_control_by_id(r, action) || !param_filter(r, &filter) || !param_flag(r, "all", &all) ||
        !param_key(r, "group_key", &group_key) || !param_batch(r, "batch", &batch))
        return;
    if (!filter.queue && !filter.kind && !group_key && !batch && !all) {
        answer_problem(r, MUSTER_EINVAL,
                       "set queue, kind, group_key or batch, or all=true for all jobs");
        return;
    }
    if (!filter.queue &&
        !token_scope_require_all_queues(r, "without queue= this is an order for jobs"))
        return;
    struct order *o = malloc(sizeof *o);
    if (!o) {
        answer_problem(r, MUSTER_ENOMEM, "%s", "");
        return;
    }
    *o = (struct order){.filter = filter, .group_key = group_key, .batch = batch, .action = action};
    r->state = o;
    r->on_end = order_free;
    ask_slice(r, NULL);
}

void web_cancel_all(struct request *r)
{
    order_all(r, 0);
}

/* With state=parked, jobs that wait for their next attempt stay as they are. Returns false after
 * answering. */
static bool only_parked(struct request *r, enum muster_parked_action *action)
{
    const char *state = http_param(r, "state");
    if (!state)
        return true;
    *action =
        *action == MUSTER_PARKED_FROM_START ? MUSTER_PARKED_RETRY_FROM_START : MUSTER_PARKED_RETRY;
    if (strcmp(state, "parked") == 0)
        return true;
    answer_problem(r, MUSTER_EINVAL, "state is parked, or is left out, not \"%.100s\"", state);
    return false;
}

void web_retry_all(struct request *r)
{
    enum muster_parked_action action;
    if (retry_action(r, &action) && only_parked(r, &action))
        order_all(r, action);
}

void web_delete_all(struct request *r)
{
    order_all(r, MUSTER_PARKED_DELETE);
}

/* ---- queues ---- */

static void tell_queue(struct request *r, int error, const muster_reply_t *reply, bool paused)
{
    struct buf text;
    if (error) {
        answer_broker_error(r, error, reply, r->name);
        return;
    }
    buf_init(&text, 256);
    (void)buf_printf(&text, "{\"queue\":\"%s\",\"paused\":%s}\n", r->name,
                     paused ? "true" : "false");
    http_answer(r, 200, "application/json", &text);
}

static void paused_rest(struct request *r, int error, muster_reply_t *reply)
{
    tell_queue(r, error ? error : r->skipped, reply, true);
}

static void paused(struct request *r, int error, muster_reply_t *reply)
{
    struct ask rest = ask_pause_rest(r->name, error);
    r->skipped = error;
    if (reply && reply->partial)
        pending_ask(r, &rest, paused_rest);
    else
        tell_queue(r, error, reply, true);
}

static void resumed(struct request *r, int error, muster_reply_t *reply)
{
    tell_queue(r, error, reply, false);
}

void web_pause(struct request *r)
{
    if (!param_path_name(r, "a queue's name"))
        return;
    struct ask a = ask_pause(r->name, true);
    pending_ask(r, &a, paused);
}

void web_resume(struct request *r)
{
    if (!param_path_name(r, "a queue's name"))
        return;
    struct ask a = ask_pause(r->name, false);
    pending_ask(r, &a, resumed);
}
