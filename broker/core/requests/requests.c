/* requests.c: requests of people: show, list, cancel, parked jobs, queues, pause. An order by ID
 * first reads the job, so that it is in memory. Then it is carried out (job_control.c), and the job
 * is read again after the change; that is the answer. */
#include <stdlib.h>

#include "broker/core/requests/inner.h"
#include "proto/base/compare.h"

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
                jobs[count++] =
                    (struct running_job){job->head.id, job->head.lane, job->head.priority, worker};
        }
    }
    qsort(jobs, count, sizeof *jobs, compare_u64);
    op->list.running = jobs;
    op->list.running_count = count;
}

static struct job_search keep_search(struct core *core, struct job_search search)
{
    search.text = core_keep(core, search.text);
    search.id_paths = core_keep(core, search.id_paths);
    search.key = core_keep(core, search.key);
    search.unique_key = core_keep(core, search.unique_key);
    search.group = core_keep(core, search.group);
    search.batch = core_keep(core, search.batch);
    search.within = access_for_store(core, search.within);
    return search;
}

/* Appends an OP_LIST with copies of the filters of `like`. */
static void ask_list(struct core *core, struct request *r, const struct op *like)
{
    int state = like->list.state;
    struct op *op = core_op(core, OP_LIST);
    op->owner = r;
    op->access = access_for_store(core, like->access);
    op->list.state = state;
    op->list.queue = core_keep(core, like->list.queue);
    op->list.kind = core_keep(core, like->list.kind);
    op->list.after = like->list.after;
    op->list.before = like->list.before;
    op->list.limit =
        r->count_max ? (uint32_t)min_u64(r->count_max - r->counted, LOOK_MAX) : like->list.limit;
    op->list.search = keep_search(core, like->list.search);
    op->list.preview = r->preview;
    op->list.only_counts = r->count_max > 0;
    op->list.for_order = r->type == EV_PARKED;
    op->list.may_defer = !op->list.only_counts && !op->list.for_order;
    const struct job_search *search = &op->list.search;
    bool fields = search->text.len && memchr(search->text.data, ':', search->text.len);
    if (state == JOB_READY || state == JOB_RUNNING || fields)
        name_running(core, op);
    bool searches = search->text.len || search->ended || search->failing || search->group.len ||
                    search->batch.len || state == LIST_WITH_FAILURES;
    /* A count is charged only once, or a few long ones would keep out all clients. */
    if (!op->list.only_counts || !like->owner)
        core_add_read_cost(core, (searches ? LOOK_MAX : op->list.limit) + core->lane_count);
}

static void ask_list_again(struct core *core, const struct op *like)
{
    struct request *r = batch_alloc(core_batch(core), sizeof *r);
    if (!r) {
        core_fail(core, "out of memory for a request");
        return;
    }
    *r = *(const struct request *)like->owner;
    ask_list(core, r, like);
}

void core_on_parked(struct core *core, const struct event *e)
{
    if (!request_require_session(core, e))
        return;
    struct request *r = e->parked.all ? request_new(core, e) : ask_by_ids(core, e, e->parked.ids);
    if (!r)
        return;
    r->action = e->parked.action;
    const struct op filter = {
        .access = e->access,
        .list = {.state = parked_runs_now(e->parked.action) ? LIST_FAILED : JOB_PARKED,
                 .queue = e->parked.queue,
                 .kind = e->parked.kind,
                 .after = e->parked.after,
                 .limit = PARKED_SLICE,
                 .search = {.group = e->parked.group, .batch = e->parked.batch}}};
    if (e->parked.all)
        ask_list(core, r, &filter);
}

void core_on_list(struct core *core, const struct event *e)
{
    struct request *r = request_require_session(core, e) ? request_new(core, e) : NULL;
    if (!r)
        return;
    r->count_max = e->list.count;
    r->count_until_ms = core->now_ms + COUNT_MAX_MS;
    const struct op page = {.access = e->access,
                            .list = {.state = e->list.state,
                                     .queue = e->list.queue,
                                     .kind = e->list.kind,
                                     .after = e->list.after,
                                     .before = e->list.before,
                                     .limit = e->list.limit,
                                     .search = e->list.search}};
    ask_list(core, r, &page);
}

static void cut_logs(struct job_view *view, uint32_t max_bytes)
{
    for (uint32_t i = 0; i < view->attempt_count; i++)
        view->attempts[i].log = log_tail(view->attempts[i].log, max_bytes);
}

static void reply_views(struct core *core, const struct request *r, struct job_view *views,
                        uint32_t count)
{
    if (r->type == EV_LOG) {
        reply_with_stored_log(core, r, views);
        return;
    }
    for (uint32_t i = 0; i < count; i++) {
        if (r->type == EV_LIST && r->preview)
            cut_logs(&views[i], r->preview);
        view_overlay(core, &views[i]);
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

static void reply_or_refuse_size(struct core *core, const struct request *r, const struct op *op)
{
    if (!op->jobs.too_large) {
        reply_views(core, r, op->jobs.views, op->jobs.count);
        return;
    }
    struct action *a = core_emit(core, ACT_REPLY_CODE, r->route, r->request);
    a->reply.error = MUSTER_ETOOBIG;
    a->reply.text = "the response is too large; request fewer jobs at a time";
}

void on_stored_jobs(struct core *core, struct op *op)
{
    struct request *r = op->owner;
    work_for(core, r->type, r->route);
    if (op->result == MUSTER_EBUSY) {
        request_reread_jobs(core, r, r->changed, op->jobs.ids, op->jobs.count);
        return;
    }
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
        reply_or_refuse_size(core, r, op);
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

/* A count takes as many operations as it needs, so that other work gets its turn in between. */
static void continue_count(struct core *core, struct request *r, const struct op *op)
{
    r->counted += op->list.count;
    if (r->more && r->counted < r->count_max && core->now_ms < r->count_until_ms) {
        struct op rest = *op;
        *(op->list.before ? &rest.list.before : &rest.list.after) = op->list.last;
        ask_list_again(core, &rest);
        return;
    }
    struct action *a = core_emit(core, ACT_REPLY_COUNT, r->route, r->request);
    a->reply.counted = min_u64(r->counted, r->count_max);
    a->reply.more = r->more || r->counted >= r->count_max;
}

void on_stored_list(struct core *core, struct op *op)
{
    struct request *r = op->owner;
    work_for(core, r->type, r->route);
    r->more = op->list.more;
    r->after = op->list.more ? op->list.last : 0;
    if (op->result == MUSTER_EBUSY)
        ask_list_again(core, op);
    else if (op->list.only_counts)
        continue_count(core, r, op);
    else if (r->type == EV_PARKED || expire_seen(core, op->list.views, op->list.count) ||
             (op->list.state == JOB_RUNNING &&
              read_too_early(core, r, op->list.views, op->list.count)))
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
