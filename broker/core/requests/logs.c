/* logs.c: handles LOG, with which clients read a job's log. The log of a running job is at its
 * worker, to which the question is forwarded. For other runs, the store has the end of the log. */
#include <stdlib.h>

#include "broker/core/hooks.h"
#include "broker/core/requests/inner.h"

#define QUESTIONS_MAX 1000
/* time for a worker's answer, beyond the hold_ms that the client asked for */
#define ANSWER_MS 3000

struct log_question { /* a question that was forwarded to a worker */
    struct list link; /* core->log_questions */
    uint64_t number;  /* the number with which the worker answers */
    route_t worker, client;
    uint64_t request, id, offset;
    uint32_t run, attempt;
    uint64_t deadline; /* monotonic */
};

static struct log_question *question_of_link(struct list *link)
{
    return CONTAINER_OF(link, struct log_question, link);
}

static void free_question(struct core *core, struct log_question *q)
{
    list_remove(&q->link);
    core->log_question_count--;
    free(q);
}

static void reply_with_running_log(struct core *core, const struct log_question *q, uint64_t offset,
                                   struct slice bytes)
{
    struct slice copy = core_copy(core, 0, bytes);
    struct action *a = core_emit(core, ACT_REPLY_LOG, q->client, q->request);
    a->log.id = q->id;
    a->log.attempt = q->attempt;
    a->log.state = JOB_RUNNING;
    a->log.outcome = ATTEMPT_OUTCOME_COUNT;
    a->log.offset = offset;
    a->log.bytes = copy;
}

/* The attempt of a job that is being stopped was recorded when it was cancelled. */
static uint32_t current_attempt_number(const struct job *job)
{
    return job->place == PLACE_STOPPING ? job->head.attempts : job->head.attempts + 1;
}

static void ask_worker_for_log(struct core *core, const struct event *e, const struct job *job)
{
    const struct session *s = job->session;
    if (s->route && !s->shows_logs) {
        request_refuse(core, e, MUSTER_EUNKNOWN_TYPE, WHY_NO_LIVE_LOG);
        return;
    }
    struct log_question like = {.number = core->log_number + 1,
                                .worker = s->route,
                                .client = e->route,
                                .request = e->request,
                                .id = job->head.id,
                                .offset = e->log.offset,
                                .run = job->head.run,
                                .attempt = current_attempt_number(job),
                                .deadline = core->now_ms + e->log.hold_ms + ANSWER_MS};
    if (!s->route || core->log_question_count >= QUESTIONS_MAX) { /* the client may ask again */
        reply_with_running_log(core, &like, like.offset, SLICE_EMPTY);
        return;
    }
    struct log_question *q = malloc(sizeof *q);
    if (!q) {
        core_fail(core, "out of memory for a waiting request");
        return;
    }
    *q = like;
    core->log_number++;
    core->log_question_count++;
    list_push_back(&core->log_questions, &q->link);
    struct action *a = core_emit(core, ACT_ASK_LOG, q->worker, q->number);
    a->log.id = q->id;
    a->log.run = q->run;
    a->log.offset = q->offset;
    a->log.hold_ms = e->log.hold_ms;
}

void core_on_log(struct core *core, const struct event *e)
{
    if (!request_require_session(core, e))
        return;
    const struct job *job = job_find(core, e->log.id);
    bool runs = job && !job->unsent && (job->place == PLACE_OUT || job->place == PLACE_STOPPING);
    if (runs && access_reaches(core, e->access, job) &&
        (!e->log.attempt || e->log.attempt == current_attempt_number(job))) {
        ask_worker_for_log(core, e, job);
        return;
    }
    struct request *r = request_new(core, e);
    if (!r)
        return;
    r->attempt = e->log.attempt;
    r->after = e->log.offset;
    request_read_jobs_from_store(core, r, &e->log.id, 1);
}

void core_on_log_part(struct core *core, const struct event *e)
{
    struct session *s = require_worker_session(core, e);
    if (!s)
        return;
    worker_health_on_transferred(s);
    if (e->request >= PROBE_REQUEST_BASE) {
        flight_confirm(core, s, e->request - PROBE_REQUEST_BASE);
        return;
    }
    LIST_FOREACH (it, &core->log_questions) {
        struct log_question *q = question_of_link(it);
        if (q->number != e->request || q->worker != e->route)
            continue;
        reply_with_running_log(core, q, e->log_part.offset, e->log_part.bytes);
        free_question(core, q);
        return;
    }
    report_ignored(core, WHY_NO_QUESTION, 0, 0);
}

/* ---- runs that have ended ---- */

/* Returns the attempt with this number, or the newest if the number is 0. NULL if there is none. */
static const struct attempt *find_attempt(const struct job_view *view, uint32_t number)
{
    uint32_t at = view->attempt_count;
    while (at > 0 && number && view->attempts[at - 1].number != number)
        at--;
    return at > 0 ? &view->attempts[at - 1] : NULL;
}

/* The store has only the end of the log, so a client that has read `known` bytes gets the rest,
 * counted from the end. */
static void fill_reply_from_attempt(const struct attempt *attempt, uint64_t known, struct action *a)
{
    size_t len = attempt->log.len;
    uint64_t all = attempt->log_bytes ? attempt->log_bytes : len;
    uint64_t rest = known < all ? all - known : 0;
    if (known && rest < len)
        len = (size_t)rest;
    a->log.attempt = attempt->number;
    a->log.outcome = attempt->outcome;
    a->log.bytes = slice_of(attempt->log.data + (attempt->log.len - len), len);
    a->log.offset = all > len ? all - len : 0;
}

void reply_with_stored_log(struct core *core, const struct request *r, struct job_view *view)
{
    view_overlay(core, view);
    if (view->error) {
        struct action *refusal = core_emit(core, ACT_REPLY_CODE, r->route, r->request);
        refusal->reply.error = view->error;
        return;
    }
    /* If a newer attempt has started meanwhile, the reply is empty, and the client asks again. */
    bool newer = view->running && !r->attempt;
    const struct attempt *attempt = newer ? NULL : find_attempt(view, r->attempt);
    struct action *a = core_emit(core, ACT_REPLY_LOG, r->route, r->request);
    a->log.id = view->id;
    a->log.state = view->running ? JOB_RUNNING : view->head.state;
    a->log.outcome = ATTEMPT_OUTCOME_COUNT;
    if (attempt)
        fill_reply_from_attempt(attempt, r->after, a);
}

/* ---- questions that cannot be answered ---- */

void logs_drop_client_questions(struct core *core, route_t client)
{
    LIST_FOREACH_SAFE (it, &core->log_questions) {
        struct log_question *q = question_of_link(it);
        if (q->client == client)
            free_question(core, q);
    }
}

/* Whether the worker still has the run, as far as is known, or is stopping it. */
static bool worker_still_has_run(const struct core *core, const struct log_question *q)
{
    const struct job *job = job_find(core, q->id);
    return job && job->head.run == q->run && job->session && job->session->route == q->worker;
}

void logs_expire_questions(struct core *core)
{
    LIST_FOREACH_SAFE (it, &core->log_questions) {
        struct log_question *q = question_of_link(it);
        if (q->deadline > core->now_ms && worker_still_has_run(core, q))
            continue;
        reply_with_running_log(core, q, q->offset, SLICE_EMPTY);
        free_question(core, q);
    }
}

void logs_fini(struct core *core)
{
    LIST_FOREACH_SAFE (it, &core->log_questions)
        free(question_of_link(it));
}
