/* requests.c: requests of people: show, list, cancel, parked jobs, queues, pause. An order by ID
 * first reads the job, so that it is in memory. Then it is carried out (job_control.c), and the job
 * is read again after the change; that is the answer. */
#include <stdlib.h>

#include "broker/core/requests/inner.h"
#include "proto/base/compare.h"
#include "proto/base/text/search.h"

#define PARKED_SLICE 500 /* jobs handled by one PARKED by filter */

static struct request *ask_by_ids(struct core *core, const struct event *e, struct slice column)
{
    uint32_t count = (uint32_t)(column.len / 8);
    uint64_t *ids = core_memory(core, 0, (count ? count : 1) * sizeof *ids);
    struct request *r = request_new(core, e);
    if (!ids || !r)
        return NULL;
    for (uint32_t i = 0; i < count; i++)
        ids[i] = slice_u64_at(column, i);
    if (e->type == EV_GET)
        r->step = core_keep(core, e->ids.step);
    r->unless_running = e->type == EV_CANCEL && e->ids.unless_running;
    request_read_jobs_from_store(core, r, ids, count);
    return r;
}

void core_on_get(struct core *core, const struct event *e)
{
    if (request_require_session(core, e))
        ask_by_ids(core, e, e->ids.ids);
}

void core_on_wait(struct core *core, const struct event *e)
{
    if (!request_require_session(core, e))
        return;
    struct request *r = ask_by_ids(core, e, e->ids.ids);
    if (r)
        r->hold_ms = e->ids.hold_ms ? e->ids.hold_ms : REPLY_HOLD_MS;
}

void core_on_cancel(struct core *core, const struct event *e)
{
    if (request_require_session(core, e))
        ask_by_ids(core, e, e->ids.ids);
}

/* It sees everything before it, like other questions. */
static void ask_store(struct core *core, const struct event *e)
{
    struct op read = *e->ask.read;
    if (read.type == OP_LEDGER && !schedule_named(core, e, &read))
        return;
    read.owner = request_new(core, e);
    if (!read.owner)
        return;
    if (e->ask.frame && batch_hold(core_batch(core), e->ask.frame) != 0)
        core_fail(core, "out of memory for a request");
    read.answer = e->ask.answer;
    read.access = access_for_store(core, e->access);
    *core_op(core, read.type) = read;
    core_add_read_cost(core, e->ask.read_cost);
}

void core_on_ask(struct core *core, const struct event *e)
{
    if (!request_require_session(core, e))
        return;
    if (e->ask.read)
        ask_store(core, e);
    else
        core_emit(core, ACT_ANSWER, e->route, e->request)->answer.by = e->ask.answer;
}

void core_answer(struct core *core, const struct op *read)
{
    const struct request *r = read->owner;
    struct action *a = core_emit(core, ACT_ANSWER, r->route, r->request);
    a->answer.by = read->answer;
    a->answer.read = read;
}

/* The store reads them when this step is over. */
static void name_running(struct core *core, struct op *op)
{
    uint32_t count = 0;
    struct running_job *jobs = batch_alloc(core_batch(core), (core->out + 1) * sizeof *jobs);
    if (!jobs) {
        core_fail(core, "out of memory for a request");
        return;
    }
    LIST_FOREACH (si, &core->sessions) {
        const struct session *s = CONTAINER_OF(si, const struct session, link);
        struct slice worker = op->list.search.text.len ? core_keep(core, s->name) : SLICE_EMPTY;
        LIST_FOREACH (ji, &s->jobs) {
            const struct job *job = CONTAINER_OF(ji, const struct job, link);
            if (job->place == PLACE_OUT && count < core->out)
                jobs[count++] = (struct running_job){job->head.id, worker};
        }
    }
    qsort(jobs, count, sizeof *jobs, compare_u64);
    op->list.running = jobs;
    op->list.running_count = count;
}

static void ask_list(struct core *core, const struct event *e, int state, struct slice queue,
                     struct slice kind, uint64_t after, uint32_t limit)
{
    struct request *r = request_new(core, e);
    if (!r)
        return;
    if (e->type == EV_PARKED)
        r->action = e->parked.action;
    struct slice own_queue = core_keep(core, queue);
    struct slice own_kind = core_keep(core, kind);
    const struct access *access = access_for_store(core, e->access);
    struct op *op = core_op(core, OP_LIST);
    op->list.state = state;
    op->list.queue = own_queue;
    op->list.kind = own_kind;
    op->access = access;
    op->list.after = after;
    op->list.limit = limit;
    if (e->type == EV_PARKED) {
        op->list.search.group = core_keep(core, e->parked.group);
        op->list.search.batch = core_keep(core, e->parked.batch);
    }
    if (e->type == EV_LIST) {
        op->list.before = e->list.before;
        op->list.search = e->list.search;
        op->list.search.text = core_keep(core, e->list.search.text);
        op->list.search.key = core_keep(core, e->list.search.key);
        op->list.search.unique_key = core_keep(core, e->list.search.unique_key);
        op->list.search.group = core_keep(core, e->list.search.group);
        op->list.search.batch = core_keep(core, e->list.search.batch);
        op->list.search.within = access_for_store(core, e->list.search.within);
    }
    const struct job_search *search = &op->list.search;
    bool fields = search->text.len && memchr(search->text.data, ':', search->text.len);
    if (state == JOB_READY || state == JOB_RUNNING || fields)
        name_running(core, op);
    op->owner = r;
    bool searches = search->text.len || search->ended || search->failing || search->group.len ||
                    search->batch.len || state == LIST_WITH_FAILURES;
    core_add_read_cost(core, (searches ? LOOK_MAX : limit) + core->lane_count);
}

void core_on_parked(struct core *core, const struct event *e)
{
    if (!request_require_session(core, e))
        return;
    if (e->parked.all) {
        ask_list(core, e, parked_runs_now(e->parked.action) ? LIST_FAILED : JOB_PARKED,
                 e->parked.queue, e->parked.kind, e->parked.after, PARKED_SLICE);
        return;
    }
    struct request *r = ask_by_ids(core, e, e->parked.ids);
    if (r)
        r->action = e->parked.action;
}

static bool is_between(uint64_t id, const struct event *e)
{
    uint64_t end = e->list.search.end;
    return id > e->list.after && (!e->list.before || id < e->list.before) && (!end || id < end);
}

/* In the store, running jobs are ready. All running jobs are in memory. */
static void list_running(struct core *core, const struct event *e)
{
    uint32_t limit = e->list.limit, count = 0;
    uint64_t *ids = core_memory(core, 0, (limit + 1) * sizeof *ids);
    struct request *r = request_new(core, e);
    if (!ids || !r)
        return;
    r->text = core_keep(core, e->list.search.text);
    r->no_values = e->list.search.no_values;
    LIST_FOREACH (si, &core->sessions) {
        const struct session *s = CONTAINER_OF(si, const struct session, link);
        LIST_FOREACH (ji, &s->jobs) {
            const struct job *job = CONTAINER_OF(ji, const struct job, link);
            const struct lane *lane = lane_at(core, job->head.lane);
            if (job->place != PLACE_OUT || !is_between(job->head.id, e) ||
                job->head.failures < e->list.search.failing ||
                !group_filter_matches(e->list.search.group, job->spec->group_key) ||
                !job_batch_filter_matches(e->list.search.batch, job->spec->batch) ||
                !access_selects(e->access, e->list.queue, e->list.kind, lane->queue->name,
                                lane->kind) ||
                !access_covers(e->list.search.within, lane->queue->name))
                continue;
            uint32_t at = count; /* keeps the first ones, in order */
            while (at > 0 && (ids[at - 1] > job->head.id) != (e->list.before != 0))
                at--;
            if (at == limit)
                continue;
            uint32_t move = (count < limit ? count : limit - 1) - at;
            memmove(ids + at + 1, ids + at, move * sizeof *ids);
            ids[at] = job->head.id;
            if (count < limit)
                count++;
        }
    }
    r->more = count == limit;
    r->after = count ? ids[count - 1] : 0;
    request_read_jobs_from_store(core, r, ids, count);
}

void core_on_list(struct core *core, const struct event *e)
{
    if (!request_require_session(core, e))
        return;
    bool by_key = e->list.search.key.len || e->list.search.unique_key.len; /* in the store */
    if (e->list.state == JOB_RUNNING && !e->list.search.ended && !by_key)
        list_running(core, e);
    else
        ask_list(core, e, e->list.state, e->list.queue, e->list.kind, e->list.after, e->list.limit);
}

/* Moves jobs that contain the words to the front, and returns their number. */
static uint32_t find_words(const struct request *r, struct job_view *views, uint32_t count)
{
    struct text_search words;
    uint32_t found = 0;
    if (!r->text.len || !text_search_begin(&words, r->text))
        return count;
    for (uint32_t i = 0; i < count; i++) {
        const struct job_view *v = &views[i];
        const struct text_search_job job = {.kind = v->kind,
                                            .code = v->code,
                                            .message = v->message,
                                            .meta = v->spec.meta,
                                            .worker = v->worker,
                                            .schedule = v->spec.schedule,
                                            .group = v->spec.group_key,
                                            .batch = v->spec.batch,
                                            .args = r->no_values ? SLICE_EMPTY : v->args,
                                            .result = r->no_values ? SLICE_EMPTY : v->result};
        text_search_reset(&words);
        if (text_search_in_job(&words, &job))
            views[found++] = *v;
    }
    return found;
}

static void reply_views(struct core *core, const struct request *r, struct job_view *views,
                        uint32_t count)
{
    if (r->type == EV_LOG) {
        reply_with_stored_log(core, r, views);
        return;
    }
    for (uint32_t i = 0; i < count; i++)
        view_overlay(core, &views[i]);
    count = find_words(r, views, count);
    for (uint32_t i = 0; i < count; i++) {
        view_explain_wait(core, &views[i], r->whole);
        views[i].order = i < r->effects.len ? r->effects.data[i] : ORDER_NONE;
    }
    struct action *a = core_emit(core, ACT_REPLY_JOBS, r->route, r->request);
    a->reply.views = views;
    a->reply.count = count;
    a->reply.more = r->more;
    a->reply.after = r->after;
}

/* No answer may show an overdue job as waiting, even if the store has not found it yet. A job in
 * memory is newer than its view: it may just have been retried. */
static bool should_expire(const struct core *core, const struct job_view *view)
{
    const struct job *job = job_find(core, view->id);
    if (view->error)
        return false;
    if (job)
        return is_waiting_and_overdue(core, job);
    bool waits = view->head.state == JOB_READY || view->head.state == JOB_SCHEDULED;
    return waits && is_overdue(core, &view->head, &view->spec);
}

/* Expires those jobs. Returns true if there were any. */
static bool expire_seen(struct core *core, const struct job_view *views, uint32_t count)
{
    bool any = false;
    for (uint32_t i = 0; i < count; i++) {
        if (!should_expire(core, &views[i]))
            continue;
        struct job *job = job_find(core, views[i].id);
        if (!job)
            job = job_from_view(core, &views[i]);
        if (!job)
            continue;
        change_overdue(core, job);
        job_seen(core, job);
        any = true;
    }
    return any;
}

/* Carries out the order on each job, records which ones it changed, and reads them again for the
 * answer. */
static void order_jobs(struct core *core, struct request *r, const struct job_view *views,
                       const uint64_t *ids, uint32_t count)
{
    uint8_t *effects = core_memory(core, 0, count ? count : 1);
    if (!effects)
        return;
    for (uint32_t i = 0; i < count; i++)
        effects[i] = apply_order_to_job(core, r, &views[i]) ? ORDER_CHANGED : ORDER_UNCHANGED;
    r->effects = slice_of(effects, count);
    request_reread_jobs(core, r, true, ids, count);
}

/* A job's current place does not match a record from before its last change: a run that has just
 * failed would look as if it had never started. Read again only once, because under load there are
 * always some that change. */
static bool read_too_early(const struct core *core, struct request *r, const struct job_view *views,
                           uint32_t count)
{
    if (r->reread)
        return false;
    for (uint32_t i = 0; i < count && !r->reread; i++) {
        const struct job *job = job_find(core, views[i].id);
        r->reread = job && job->changes > 0;
    }
    return r->reread;
}

void on_stored_jobs(struct core *core, struct op *op)
{
    struct request *r = op->owner;
    work_for(core, r->type, r->route);
    bool change = (r->type == EV_CANCEL || r->type == EV_PARKED) && !r->changed;
    if (!r->not_resident && !r->schedule)
        hide_forbidden_jobs(core, r, op->jobs.views, op->jobs.count);
    if (r->not_resident) {
        not_resident_on_lookup_done(core, op);
    } else if (r->schedule) {
        fire_found(core, op);
    } else if (change) {
        order_jobs(core, r, op->jobs.views, op->jobs.ids, op->jobs.count);
    } else if (expire_seen(core, op->jobs.views, op->jobs.count) ||
               read_too_early(core, r, op->jobs.views, op->jobs.count)) {
        request_reread_jobs(core, r, r->changed, op->jobs.ids, op->jobs.count);
    } else if (r->type != EV_WAIT || r->changed ||
               !waiters_hold(core, r, op->jobs.views, op->jobs.count)) {
        reply_views(core, r, op->jobs.views, op->jobs.count);
    }
}

/* Changes the jobs that were found, or reads them again. */
static void list_again(struct core *core, struct request *r, const struct op *op)
{
    uint32_t count = op->list.count;
    uint64_t *ids = core_memory(core, 0, (count ? count : 1) * sizeof *ids);
    if (!ids)
        return;
    for (uint32_t i = 0; i < count; i++)
        ids[i] = op->list.views[i].id;
    if (r->type == EV_PARKED)
        order_jobs(core, r, op->list.views, ids, count);
    else
        request_reread_jobs(core, r, true, ids, count);
}

void on_stored_list(struct core *core, struct op *op)
{
    struct request *r = op->owner;
    work_for(core, r->type, r->route);
    r->more = op->list.more;
    r->after = op->list.more ? op->list.last : 0;
    if (r->type == EV_PARKED || expire_seen(core, op->list.views, op->list.count))
        list_again(core, r, op);
    else
        reply_views(core, r, op->list.views, op->list.count);
}

void core_on_pause(struct core *core, const struct event *e)
{
    if (!request_require_session(core, e))
        return;
    struct queue *q = queue_find(core, e->pause.queue);
    if (e->pause.create && (q || core->queues.count < LANES_MAX)) {
        if (!(q = queue_get(core, e->pause.queue)))
            return;
        q->exists = true; /* stored below, since a new queue is not paused yet */
    }
    if (!q || !q->exists) {
        request_refuse(core, e, MUSTER_ENOTFOUND, WHY_NO_QUEUE);
        return;
    }
    if (q->paused != e->pause.paused) {
        q->paused = e->pause.paused;
        struct op *op = core_op(core, OP_QUEUE);
        op->queue.name = q->name;
        op->queue.paused = q->paused;
        q->batch = core->batch_last;
        LIST_FOREACH (it, &q->lanes) {
            lane_changed(core, CONTAINER_OF(it, struct lane, link));
        }
        enum topic topic = q->paused ? TOPIC_QUEUE_PAUSED : TOPIC_QUEUE_RESUMED;
        if (core_watches(core, topic)) {
            struct action *a = core_emit_after(core, q->batch, ACT_PUBLISH, 0, 0);
            a->event.topic = topic;
            a->event.wall_ms = core->wall_ms;
            a->event.queue = q->name;
        }
    }
    core_emit_after(core, q->batch, ACT_REPLY_CODE, e->route, e->request);
}
