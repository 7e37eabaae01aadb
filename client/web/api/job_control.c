/* job_control.c: cancels, retries and deletes a single job or all that match a filter
 * (job_control_by_id.c: those listed in the body); pauses, resumes and deletes queues. */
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

/* Answers with the job if its state is in the bit set `success_states`: the order had an effect, or
 * nothing was left to do. Otherwise answers 409, with `state_error` as the reason. */
static void answer_job_or_conflict(struct request *r, int error, muster_reply_t *reply,
                                   unsigned success_states, const char *state_error)
{
    struct slice job = field_first_entry(reply);
    if (!job.len) {
        answer_broker_error(r, error ? error : MUSTER_EPROTO, reply, "");
    } else if (!field_is_job(job, reply, &error)) {
        answer_no_job(r, error);
    } else if (success_states & 1u << field_job_state(job)) {
        answer_msgpack(r, 200, job);
    } else {
        answer_problem(r, MUSTER_ESTATE, "job %s is %.*s; %s", r->name,
                       SLICE_FMT(field_text(job, "state")), state_error);
    }
}

static void on_cancel_reply(struct request *r, int error, muster_reply_t *reply)
{
    bool unfinished = field_job_state(field_first_entry(reply)) <= JOB_RUNNING;
    answer_job_or_conflict(
        r, error, reply, 1u << JOB_CANCELLED,
        unfinished ? "a worker may already be running it (omit unless_running to cancel it anyway)"
                   : "there is nothing to cancel");
}

void web_cancel(struct request *r)
{
    uint64_t id;
    bool unless_running = false;
    if (!param_parse_path_id(r, &id) || !param_flag(r, "unless_running", &unless_running))
        return;
    struct ask a = ask_cancel(&id, 1);
    a.request.cancel.unless_running = unless_running;
    pending_ask_with_preview(r, &a, on_cancel_reply);
}

/* Returns the bit set of states that mean success after a retry or run-now. The set is empty if the
 * broker did not change the job. */
static unsigned retry_success_states(const muster_reply_t *reply)
{
    bool changed = field_bool(field_first_entry(reply), "changed", true);
    return changed ? 1u << JOB_SCHEDULED | 1u << JOB_READY | 1u << JOB_RUNNING : 0;
}

static void on_run_now_reply(struct request *r, int error, muster_reply_t *reply)
{
    answer_job_or_conflict(r, error, reply, retry_success_states(reply),
                           "only jobs that are scheduled for later can be run early");
}

void web_run_now(struct request *r)
{
    uint64_t id;
    if (!param_parse_path_id(r, &id))
        return;
    struct ask a = ask_parked(MUSTER_PARKED_RUN_DELAYED, &id, 1);
    pending_ask_with_preview(r, &a, on_run_now_reply);
}

static void on_retry_reply(struct request *r, int error, muster_reply_t *reply)
{
    answer_job_or_conflict(r, error, reply, retry_success_states(reply),
                           "only failed jobs that have not expired can be retried");
}

/* Chooses the action of a retry. With state=parked, jobs that wait for their next attempt stay as
 * they are. Returns false after answering with an error. */
static bool parse_retry_params(struct request *r, enum muster_parked_action *ret)
{
    static const enum muster_parked_action actions[2][3] = {
        {MUSTER_PARKED_RUN_NOW, MUSTER_PARKED_FROM_START, MUSTER_PARKED_NEW_KEYS},
        {MUSTER_PARKED_RETRY, MUSTER_PARKED_RETRY_FROM_START, MUSTER_PARKED_RETRY_NEW_KEYS}};
    const char *state = http_param(r, "state");
    bool from_start = false, new_keys = false;
    if (!param_flag(r, "from_start", &from_start) || !param_flag(r, "new_keys", &new_keys))
        return false;
    *ret = actions[state != NULL][from_start + new_keys];
    if (new_keys && !from_start)
        answer_problem(r, MUSTER_EINVAL, "new_keys requires from_start=true");
    else if (state && strcmp(state, "parked") != 0)
        answer_problem(r, MUSTER_EINVAL, "state must be \"parked\", not \"%.100s\"", state);
    else
        return true;
    return false;
}

void web_retry(struct request *r)
{
    uint64_t id;
    enum muster_parked_action action;
    if (!param_parse_path_id(r, &id) || !parse_retry_params(r, &action))
        return;
    struct ask a = ask_parked(action, &id, 1);
    pending_ask_with_preview(r, &a, on_retry_reply);
}

/* The broker reports a job that it has deleted as missing, so a job that still exists means
 * failure. */
static void on_delete_reply(struct request *r, int error, muster_reply_t *reply)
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

/* Deletes the job that the broker has just returned. Parked and finished jobs need different
 * requests, which is why the job was read first. */
static void delete_fetched_job(struct request *r, int error, muster_reply_t *reply)
{
    struct slice job = field_first_entry(reply);
    uint64_t id;
    if (!job.len || !field_is_job(job, reply, &error) || field_job_state(job) < JOB_COMPLETED) {
        answer_job_or_conflict(r, error, reply, 0, "only parked and finished jobs can be deleted");
        return;
    }
    if (!param_parse_path_id(r, &id))
        return;
    struct ask a = field_job_state(job) == JOB_PARKED ? ask_parked(MUSTER_PARKED_DELETE, &id, 1)
                                                      : ask_delete(&id, 1, NULL);
    pending_ask(r, &a, on_delete_reply);
}

void web_delete(struct request *r)
{
    uint64_t id;
    if (!param_parse_path_id(r, &id))
        return;
    struct ask a = ask_get(&id, 1);
    ask_preview(&a, PREVIEW_MIN);
    pending_ask(r, &a, delete_fetched_job);
}

/* ---- all that match ---- */

/* An order for all jobs that match a filter. It is carried out in slices, so that the brokers can
 * serve others in between. */
struct filter_order {
    struct muster_filter filter;      /* borrows from the request */
    const char *group_key, *batch;    /* borrowed as well; NULL: any */
    enum muster_parked_action action; /* 0: cancel */
    uint64_t count, running;
    struct ask slice; /* the request for the current slice */
};

static void filter_order_free(struct request *r)
{
    free(r->state);
    r->state = NULL;
}

static void answer_changed_count(struct request *r)
{
    const struct filter_order *o = r->state;
    struct buf text;
    buf_init(&text, 128);
    (void)buf_printf(&text, "{\"%s\":%" PRIu64, order_action_past_tense(o->action), o->count);
    if (!o->action)
        (void)buf_printf(&text, ",\"running\":%" PRIu64, o->running);
    (void)buf_printf(&text, "}\n");
    http_answer(r, 200, "application/json", &text);
}

static void order_next_matching_jobs(struct request *r, const muster_reply_t *before);

static void on_slice_reply(struct request *r, int error, muster_reply_t *reply)
{
    struct filter_order *o = r->state;
    r->skipped = error ? error : r->skipped;
    if (ask_fail_over_to_next_broker(r->web->client, &o->slice, error, reply)) {
        pending_ask(r, &o->slice, on_slice_reply);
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
            if (field_bool(job, "changed", true))
                o->count++;
    } else {
        ask_cancelled(r->web->client, &o->slice, reply);
        o->count += field_number(reply_body(reply), "cancelled");
        o->running += field_number(reply_body(reply), "running");
    }
    if (muster_reply_more(reply, o->action ? &o->filter.after : NULL))
        order_next_matching_jobs(r, reply);
    else if (r->skipped)
        answer_order_incomplete(r, r->skipped, NULL, o->count, o->action);
    else
        answer_changed_count(r);
}

static void order_next_matching_jobs(struct request *r, const muster_reply_t *before)
{
    struct filter_order *o = r->state;
    o->slice =
        o->action ? ask_parked_all(o->action, &o->filter) : ask_cancel_all(&o->filter, before);
    if (o->action)
        o->slice.request.parked.group_key = slice_str(o->group_key);
    else
        o->slice.request.cancel.group_key = slice_str(o->group_key);
    if (o->action && r->skipped) /* do not wait for an absent broker again */
        o->slice.whom = ASK_CONNECTED;
    ask_only_batch(&o->slice, o->batch);
    ask_preview(&o->slice, PREVIEW_MIN);
    pending_ask(r, &o->slice, on_slice_reply);
}

/* Starts an order for the jobs in the body, or for those that match the parameters. Without any
 * filter it requires all=true, so that nobody changes all jobs by mistake. */
static void order_by_ids_or_filter(struct request *r, enum muster_parked_action action)
{
    struct muster_filter filter = {0};
    const char *group_key, *batch;
    bool all = false;
    if (try_order_by_ids(r, action))
        return;
    if (!param_job_filter(r, &filter) || !param_flag(r, "all", &all) ||
        !param_parse_key_string(r, "group_key", &group_key) ||
        !param_batch_pattern(r, "batch", &batch))
        return;
    if (!filter.queue && !filter.kind && !group_key && !batch && !all) {
        answer_problem(r, MUSTER_EINVAL,
                       "specify a filter (queue, kind, group_key or batch), or pass all=true to "
                       "select all jobs");
        return;
    }
    if (!filter.queue && !token_scope_require_all_queues(r, "a request without a queue filter"))
        return;
    struct filter_order *o = malloc(sizeof *o);
    if (!o) {
        answer_problem(r, MUSTER_ENOMEM, "%s", "");
        return;
    }
    *o = (struct filter_order){
        .filter = filter, .group_key = group_key, .batch = batch, .action = action};
    r->state = o;
    r->on_end = filter_order_free;
    order_next_matching_jobs(r, NULL);
}

void web_cancel_all(struct request *r)
{
    if (!r->body.len && http_param(r, "unless_running"))
        answer_problem(r, MUSTER_EINVAL,
                       "unless_running requires a list of job IDs; with a filter, use the state "
                       "parameter instead");
    else
        order_by_ids_or_filter(r, 0);
}

void web_retry_all(struct request *r)
{
    enum muster_parked_action action;
    if (parse_retry_params(r, &action))
        order_by_ids_or_filter(r, action);
}

void web_delete_all(struct request *r)
{
    order_by_ids_or_filter(r, MUSTER_PARKED_DELETE);
}

/* ---- queues ---- */

static void answer_pause_result(struct request *r, int error, const muster_reply_t *reply,
                                bool paused)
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

static void answer_pause_after_partial_failure(struct request *r, int error, muster_reply_t *reply)
{
    answer_pause_result(r, error ? error : r->skipped, reply, true);
}

static void answer_or_pause_remaining_shards(struct request *r, int error, muster_reply_t *reply)
{
    struct ask rest = ask_pause_rest(r->name, error);
    r->skipped = error;
    if (reply && reply->partial)
        pending_ask(r, &rest, answer_pause_after_partial_failure);
    else
        answer_pause_result(r, error, reply, true);
}

static void on_resume_reply(struct request *r, int error, muster_reply_t *reply)
{
    answer_pause_result(r, error, reply, false);
}

void web_pause(struct request *r)
{
    bool create = false;
    if (!param_check_path_name(r, "the queue name") || !param_flag(r, "create", &create))
        return;
    struct ask a = ask_pause(r->name, true);
    a.request.pause.create = create;
    pending_ask(r, &a, answer_or_pause_remaining_shards);
}

void web_resume(struct request *r)
{
    if (!param_check_path_name(r, "the queue name"))
        return;
    struct ask a = ask_pause(r->name, false);
    pending_ask(r, &a, on_resume_reply);
}

static void on_queue_deleted(struct request *r, int error, muster_reply_t *reply)
{
    if (error)
        answer_broker_error(r, error, reply, r->name);
    else
        answer_json(r, json_pack("{s:s,s:b}", "queue", r->name, "deleted", true));
}

static void delete_queue_unless_refused(struct request *r, int error, muster_reply_t *reply)
{
    struct ask a = ask_queue_delete(r->name, false);
    if (error)
        answer_broker_error(r, error, reply, r->name);
    else
        pending_ask(r, &a, on_queue_deleted);
}

void web_queue_delete(struct request *r)
{
    if (!param_check_path_name(r, "the queue name"))
        return;
    struct ask a = ask_queue_delete(r->name, true);
    pending_ask(r, &a, delete_queue_unless_refused);
}
