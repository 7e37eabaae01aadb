/* on_worker.c: what workers say about themselves: HELLO, CREDIT, HEARTBEAT, GOODBYE; and what
 * their connections show. */
#include <stdlib.h>

#include "broker/core/workers/inner.h"
#include "proto/base/compare.h"

#define HELD_MAX     1000000 /* maximum number of jobs that a session may list */
#define HELD_ALL_MAX 8000000 /* for the lists of all incomplete HELLOs together */

static void unknown(struct core *core, route_t route)
{
    report_ignored(core, WHY_NOT_GREETED, 0, 0);
    core_emit(core, ACT_WORKER_UNKNOWN, route, 0);
}

/* For a worker that would hear nothing until its message has arrived. This heartbeat has no request
 * number, so the worker takes it as a sign of life, but not as a new right to start jobs. */
static void tell_receiving(struct core *core, route_t route)
{
    core_emit(core, ACT_WORKER_HEARTBEAT, route, 0)->receiving = true;
}

static bool serves(const struct session *s, const struct queue *q)
{
    for (uint32_t i = 0; i < s->queue_count; i++)
        if (s->queues[i].queue == q)
            return true;
    return false;
}

static bool label_queues(struct core *core, struct session *s, const struct event *e)
{
    uint32_t count = e->worker_hello.queue_count;
    struct slice own = e->worker_hello.queue_slots;
    s->queues = calloc(count ? count : 1, sizeof *s->queues);
    s->queue_names = calloc(count ? count : 1, sizeof *s->queue_names);
    if (own.len)
        s->queue_slots = calloc(count, sizeof *s->queue_slots);
    if (!s->queues || !s->queue_names || (own.len && !s->queue_slots))
        return false;
    for (uint32_t i = 0; i < count; i++) {
        struct slice weights = e->worker_hello.weights;
        struct queue *q = queue_get(core, e->worker_hello.queues[i]);
        if (!q)
            return false;
        if (serves(s, q))
            continue; /* listed twice */
        struct slice name = core_own(core, e->worker_hello.queues[i]);
        struct session_queue *sq = &s->queues[s->queue_count];
        if (own.len)
            s->queue_slots[s->queue_count].slots = slice_u32_at(own, i);
        s->queue_names[s->queue_count++] = name;
        *sq = (struct session_queue){.queue = q, .weight = 1};
        queue_name(q);
        if (weights.len >= (size_t)(i + 1) * 4 && slice_u32_at(weights, i) > 0)
            sq->weight = slice_u32_at(weights, i);
    }
    return true;
}

/* Its jobs stay with it, although their queues may have other slots now. */
static void recount_slots(const struct core *core, struct session *s)
{
    s->shared_slots = (struct slot_count){.slots = s->slots};
    for (uint32_t i = 0; i < s->queue_count; i++)
        s->shared_slots.slots -= s->queue_slots[i].slots;
    LIST_FOREACH (it, &s->jobs)
        session_count_slot(s, lane_at(core, CONTAINER_OF(it, struct job, link)->head.lane)->queue,
                           1);
}

static bool label_kinds(struct session *s, const struct event *e)
{
    uint32_t count = e->worker_hello.kind_count;
    s->all_kinds = false;
    s->kinds = calloc(count ? count : 1, sizeof *s->kinds);
    if (!s->kinds)
        return false;
    for (uint32_t i = 0; i < count; i++) {
        struct slice kind = slice_copy(e->worker_hello.kinds[i]);
        if (!kind.data)
            return false;
        s->kinds[s->kind_count++] = kind;
        if (slice_is(kind, "*"))
            s->all_kinds = true;
        if (strmap_put(&s->kind_set, kind, s) != 0)
            return false;
    }
    return true;
}

static bool label(struct core *core, struct session *s, const struct event *e)
{
    session_labels_free(core, s);
    s->name = core_own(core, e->worker_hello.name);
    s->host = core_own(core, e->worker_hello.host);
    s->version = core_own(core, e->worker_hello.version);
    s->commit = core_own(core, e->worker_hello.commit);
    s->pid = e->worker_hello.pid;
    s->max_silence_ms = e->worker_hello.max_silence_ms;
    if (!s->max_silence_ms)
        s->max_silence_ms =
            max_u64(core->options.max_silence_ms, e->worker_hello.max_silence_floor_ms);
    s->slots = e->worker_hello.slots;
    s->strict = e->worker_hello.strict;
    s->awaits_acks = e->worker_hello.awaits_acks;
    s->shows_logs = e->worker_hello.shows_logs;
    s->watches_stall = e->worker_hello.watches_stall;
    if (!label_queues(core, s, e))
        return false;
    if (s->queue_slots)
        recount_slots(core, s);
    return label_kinds(s, e);
}

static bool held_room(struct core *core, struct held *h, uint32_t more)
{
    if (h->count + more <= h->cap)
        return true;
    uint32_t cap = (h->count + more) * 2;
    if (h->count + more > HELD_MAX || core->held_ids + cap - h->cap > HELD_ALL_MAX)
        return false;
    uint64_t *ids = realloc(h->ids, cap * sizeof *ids);
    if (ids)
        h->ids = ids;
    uint32_t *runs = realloc(h->runs, cap * sizeof *runs);
    if (runs)
        h->runs = runs;
    uint32_t *ms = realloc(h->ms, cap * sizeof *ms);
    if (ms)
        h->ms = ms;
    if (!ids || !runs || !ms) {
        core_fail(core, "out of memory for a HELLO");
        return false;
    }
    core->held_ids += cap - h->cap;
    h->cap = cap;
    return true;
}

static bool gather_part(struct core *core, struct session *s, const struct event *e)
{
    const struct job_refs *refs = &e->worker_hello.held;
    if (!held_room(core, &s->held, refs->count))
        return false;
    for (uint32_t i = 0; i < refs->count; i++) {
        uint32_t at = s->held.count++;
        s->held.ids[at] = slice_u64_at(refs->ids, i);
        s->held.runs[at] = job_refs_run(refs, i);
        s->held.ms[at] = e->worker_hello.held_ms.len ? slice_u32_at(e->worker_hello.held_ms, i) : 0;
    }
    return true;
}

/* The job is at this session (again). */
static void adopt(struct core *core, struct session *s, struct job *job, uint32_t ms)
{
    change_adopt(core, job);
    grant(core, job, s);
    job_drop_args(job); /* the worker has them */
    job->prefetched = ms == UINT32_MAX;
    if (ms != UINT32_MAX) {
        job->granted_ms = core_serving_ms(core) > ms ? core_serving_ms(core) - ms : 0;
        job->started_wall_ms = core->wall_ms - ms;
        job->ticks_running = ms / 1000 + 1; /* its earlier time is not recent */
        run_clock_add(core, job);
    }
}

bool held_keep(struct core *core, struct session *s, const struct access *access, struct job *job,
               uint32_t run, uint32_t ms)
{
    enum ignore_reason refused = WHY_NONE;
    if (job->session != s || job->head.run != run)
        refused = result_refused(core, job, run, s, access);
    else if (job->place == PLACE_STOPPING) /* it may not know about the cancel yet */
        tell_stop(core, job);
    if (!refused && job->head.state == JOB_PARKED && job->head.flags & JOB_GROUPED)
        refused = WHY_SLOT_GONE;
    if (refused) {
        report_ignored(core, refused, job->head.id, run);
        return false;
    }
    if (!job->session)
        adopt(core, s, job, ms);
    job->listed = s->hello;
    if (ms <= job->limit_ms) /* it may have finished in time */
        session_expect_results(core, s);
    return true;
}

struct held_out {
    uint64_t *abandon_ids, *ask_ids;
    uint32_t *abandon_runs, *ask_runs, *ask_ms;
    uint32_t abandon_count, ask_count;
};

static void judge_held(struct core *core, struct session *s, uint32_t at, struct held_out *out)
{
    uint64_t id = s->held.ids[at];
    uint32_t run = s->held.runs[at];
    struct job *job = job_find(core, id);
    if (job_is_leaving(job)) {
        out->ask_ids[out->ask_count] = id;
        out->ask_ms[out->ask_count] = s->held.ms[at];
        out->ask_runs[out->ask_count++] = run;
    } else if (!held_keep(core, s, s->access, job, run, s->held.ms[at])) {
        if (job->place == PLACE_DOUBT && job->head.run == run)
            core->may_have_run = true;
        session_after(s, job);
        out->abandon_ids[out->abandon_count] = id;
        out->abandon_runs[out->abandon_count++] = run;
    }
}

/* Jobs that were granted but are not listed were lost with the old route. */
static void release_unlisted(struct core *core, struct session *s)
{
    LIST_FOREACH_SAFE (it, &s->jobs) {
        struct job *job = CONTAINER_OF(it, struct job, link);
        if (job->listed == s->hello || job->unsent)
            continue;
        worker_health_on_unstarted(core, s);
        if (job->place == PLACE_OUT)
            change_release(core, job, NULL);
        else
            job_stopped(core, job, NULL);
    }
}

static void tell_abandoned(struct core *core, struct session *s, const struct held_out *out)
{
    for (uint32_t i = 0; i < out->abandon_count; i++)
        tell_abandon(core, s, out->abandon_ids[i], out->abandon_runs[i], s->batch);
}

static void reconcile(struct core *core, struct session *s, struct held_out *out)
{
    size_t n = s->held.count;
    if (n > 0) {
        out->abandon_ids = batch_alloc(core_batch(core), n * sizeof *out->abandon_ids);
        out->abandon_runs = batch_alloc(core_batch(core), n * sizeof *out->abandon_runs);
        out->ask_ids = batch_alloc(core_batch(core), n * sizeof *out->ask_ids);
        out->ask_runs = batch_alloc(core_batch(core), n * sizeof *out->ask_runs);
        out->ask_ms = batch_alloc(core_batch(core), n * sizeof *out->ask_ms);
        if (!out->abandon_ids || !out->abandon_runs || !out->ask_ids || !out->ask_runs ||
            !out->ask_ms) {
            core_fail(core, "out of memory for a HELLO");
            return;
        }
    }
    for (uint32_t i = 0; i < n; i++)
        judge_held(core, s, i, out);
    release_unlisted(core, s);
    if (out->ask_count > 0)
        not_resident_look_up_hello(core, s, out->ask_ids, out->ask_runs, out->ask_ms,
                                   out->ask_count);
}

void hello_welcome(struct core *core, struct session *s)
{
    if (!s->welcome_owed || s->lookups > 0)
        return;
    s->welcome_owed = false;
    struct action *a =
        core_emit_after(core, s->batch, ACT_WORKER_WELCOME, s->route, s->welcome_request);
    a->welcome.hello = s->hello;
    a->welcome.results_next = s->results_next;
    if (s->batch <= core->batch_stored)
        hello_welcomed(core, a);
}

void hello_welcomed(struct core *core, const struct action *a)
{
    struct session *s = session_on(core, a->route);
    if (!s || s->hello != a->welcome.hello)
        return;
    s->welcomed = true;
    session_refresh(core, s);
}

/* The last part has arrived: the session now uses this route. */
static void hello_done(struct core *core, struct session *s, const struct event *e)
{
    bool joined = s->state == SESSION_LAPSED;
    struct session *other = session_on(core, e->route);
    worker_health_on_hello(core, s, e->route);
    session_unroute(core, s);
    if (other && other != s) { /* the connection now belongs to the newer session */
        session_unroute(core, other);
        session_refresh(core, other);
    }
    session_set_lapsed(core, s); /* removes it from its lanes before its queues and kinds change */
    if (!label(core, s, e) || idmap_put(&core->sessions_by_route, e->route, s) != 0) {
        core_fail(core, "out of memory for a session");
        return;
    }
    s->route = e->route;
    s->hello = e->worker_hello.number;
    s->hello_pending = 0;
    s->full = false;
    flight_reset(s);
    s->credit = 0;
    s->state = e->worker_hello.draining ? SESSION_DRAINING : SESSION_ALIVE;
    session_touch(core, s);
    s->results_told = e->worker_hello.results_next;
    if (s->results_next < e->worker_hello.results_next)
        s->results_next = e->worker_hello.results_next;
    if (joined && !s->awaited)
        session_write(core, s, false);
    doubt_heard(core, s);
    struct held_out out = {0};
    reconcile(core, s, &out);
    session_drop_held(core, s);
    s->welcome_owed = true;
    s->welcome_request = e->request;
    hello_welcome(core, s);
    tell_abandoned(core, s, &out);
    if (joined)
        publish_worker(core, TOPIC_WORKER_JOINED, s->batch, s->name);
}

static struct session *hello_session(struct core *core, const struct event *e)
{
    struct session *s = session_find(core, e->worker_hello.session);
    if (s)
        return s;
    s = session_new(core, e->worker_hello.session);
    if (!s) {
        core_fail(core, "out of memory for a session");
        return NULL;
    }
    return s;
}

void core_on_worker_hello(struct core *core, const struct event *e)
{
    struct session *s = hello_session(core, e);
    if (s && !owner_takes(&s->owner, &s->access, e)) {
        struct action *a = core_emit(core, ACT_WORKER_ERROR, e->route, e->request);
        a->failure.error = MUSTER_EDENIED;
        a->failure.text = ignore_reason_text(WHY_OTHER_KEY);
        report_ignored(core, WHY_OTHER_KEY, 0, 0);
        return;
    }
    if (!s)
        return;
    if (e->worker_hello.number <= s->hello || e->worker_hello.number < s->hello_pending) {
        report_ignored(core, WHY_OLD_HELLO, 0, 0); /* from an older connection, read late */
        return;
    }
    bool first = e->worker_hello.part == 0 && e->worker_hello.held.count > 0;
    if (first && not_resident_lookups_full(core))
        s->hello_ignored = e->worker_hello.number;
    if (e->worker_hello.number == s->hello_ignored) {
        report_ignored(core, WHY_LATE_FULL, 0,
                       0); /* with all its parts; the worker will try again */
        return;
    }
    uint32_t parts = e->worker_hello.parts ? e->worker_hello.parts : 1;
    if (s->hello_pending != e->worker_hello.number) {
        s->hello_pending = e->worker_hello.number;
        s->parts_seen = 0;
        s->hello_began_ms = core_serving_ms(core);
        s->held.count = 0;
    }
    if (e->worker_hello.part != s->parts_seen || !gather_part(core, s, e)) {
        struct action *a = core_emit(core, ACT_WORKER_ERROR, e->route, e->request);
        a->failure.error = MUSTER_EPROTO;
        a->failure.text = ignore_reason_text(WHY_HELLO_PARTS);
        report_ignored(core, WHY_HELLO_PARTS, 0, 0);
        s->hello_pending = 0;
        return;
    }
    session_touch(core, s); /* parts also renew the lease */
    if (++s->parts_seen == parts)
        hello_done(core, s, e);
    else if (core_serving_ms(core) - s->hello_began_ms >= core->options.heartbeat_ms)
        tell_receiving(core, e->route);
}

void core_on_credit(struct core *core, const struct event *e)
{
    struct session *s = session_on(core, e->route);
    if (!s || e->credit.hello != s->hello) {
        if (!s)
            unknown(core, e->route);
        else
            report_ignored(core, WHY_OLD_HELLO, 0, 0);
        return;
    }
    session_touch(core, s);
    if (s->credit == 0) /* this answers WELCOME, so the link works again */
        s->resumed_ms = 0;
    s->credit = e->credit.credit;
    worker_health_on_credit(s, e);
    /* A worker drains by having no credit at all. */
    bool drains = s->credit == 0 && !e->credit.busy;
    if (s->state == SESSION_ALIVE && drains)
        s->state = SESSION_DRAINING;
    else if (s->state == SESSION_DRAINING && !drains)
        s->state = SESSION_ALIVE;
    core->dispatch_wanted = true;
    session_refresh(core, s);
}

void core_on_worker_heartbeat(struct core *core, const struct event *e)
{
    struct session *s = session_on(core, e->route);
    if (!s) {
        unknown(core, e->route);
        return;
    }
    session_touch(core, s);
    worker_health_on_heartbeat(core, s);
    core_emit(core, ACT_WORKER_HEARTBEAT, e->route, e->request);
    flight_on_heartbeat(core, s);
}

/* Without a session, the message is probably a long HELLO. */
void core_on_worker_receiving(struct core *core, const struct event *e)
{
    struct session *s = session_on(core, e->route);
    tell_receiving(core, e->route);
    if (!s)
        return;
    session_touch(core, s);
    session_expect_results(core, s);
    flight_on_receiving(core, s);
    s->uploading = true;
    session_refresh(core, s);
    worker_health_on_receiving(core, s);
}

/* A worker whose connection closes out of the blue has probably died, so it only gets the lease. A
 * later close proves nothing: a live worker also closes a stalled connection, and when the stall
 * ends, the close arrives together with its last messages. */
void core_on_worker_closed(struct core *core, const struct event *e)
{
    struct session *s = session_on(core, e->route);
    if (!s || session_is_silent(core, s))
        return;
    bool ends_stall = s->resumed_ms && s->heard - s->resumed_ms < core->options.heartbeat_ms / 2;
    if (!ends_stall)
        s->silence_ends_ms = 0;
}

/* The job keeps its run, which no worker has seen. The store may be blocking this very start. */
static void withdraw_unsent_job(struct core *core, struct job *job)
{
    (void)job_move(core, job, JOB_EV_RELEASE);
    job_undo_total(&job->head);
    change_requeue(core, job);
}

void core_on_worker_goodbye(struct core *core, const struct event *e)
{
    struct session *s = session_on(core, e->route);
    if (!s) {
        report_ignored(core, WHY_NOT_GREETED, 0, 0);
        return;
    }
    while (!list_empty(&s->jobs)) {
        struct job *job = CONTAINER_OF(s->jobs.next, struct job, link);
        if (job->unsent)
            withdraw_unsent_job(core, job);
        else if (job->place == PLACE_OUT)
            change_release(core, job, NULL);
        else
            job_stopped(core, job, NULL);
    }
    publish_worker(core, TOPIC_WORKER_LEFT, 0, s->name);
    session_drop(core, s);
}
