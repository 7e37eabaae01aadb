/* sessions.c: worker sessions: finding them, leases, and who may get jobs. */
#include "broker/core/jobs/sessions.h"

#include <stdio.h>
#include <stdlib.h>

#include "broker/core/jobs/inner.h"
#include "proto/base/compare.h"
#include "proto/base/text/text.h"

#define LAPSED_KEPT_MS  86400000u
#define LAPSED_KEPT_MAX 100000u
#define DIGITS_MIN      8 /* of a session; fewer might match another one */

static bool is_session(const struct session *s, struct slice digits)
{
    char text[SESSION_ID_BYTES + 1];
    if (digits.len < DIGITS_MIN || digits.len > SESSION_ID_BYTES)
        return false;
    hex_format(slice_of(s->id, SESSION_ID_BYTES / 2), text);
    return memcmp(text, digits.data, digits.len) == 0;
}

bool session_meant(const struct session *s, struct slice who)
{
    return who.len == 0 || slice_eq(s->name, who) || is_session(s, who);
}

struct session *session_find(const struct core *core, const uint8_t id[SESSION_ID_BYTES])
{
    return strmap_get(&core->sessions_by_id, slice_of(id, SESSION_ID_BYTES));
}

struct session *session_on(const struct core *core, route_t route)
{
    return idmap_get(&core->sessions_by_route, route);
}

struct session *session_new(struct core *core, const uint8_t id[SESSION_ID_BYTES])
{
    struct session *s = calloc(1, sizeof *s);
    if (!s)
        return NULL;
    memcpy(s->id, id, SESSION_ID_BYTES);
    list_init(&s->link);
    list_init(&s->hungry);
    list_init(&s->granting);
    list_init(&s->jobs);
    strmap_init(&s->kind_set);
    for (int type = 0; type < BREAKER_TYPES; type++)
        strmap_init(&s->breakers[type]);
    if (strmap_put(&core->sessions_by_id, slice_of(s->id, SESSION_ID_BYTES), s) != 0) {
        free(s);
        return NULL;
    }
    core->session_count++;
    session_set_lapsed(core, s); /* until its HELLO is complete */
    return s;
}

void session_labels_free(struct core *core, struct session *s)
{
    for (uint32_t i = 0; i < s->queue_count; i++)
        queue_unname(core, s->queues[i].queue);
    for (uint32_t i = 0; i < s->kind_count; i++)
        slice_free_copy(s->kinds[i]);
    for (uint32_t i = 0; i < s->queue_count; i++)
        slice_free_copy(s->queue_names[i]);
    free(s->kinds);
    free(s->queue_names);
    free(s->queues);
    free(s->queue_slots);
    slice_free_copy(s->name);
    slice_free_copy(s->host);
    slice_free_copy(s->version);
    slice_free_copy(s->commit);
    s->kinds = s->queue_names = NULL;
    s->queues = NULL;
    s->queue_slots = NULL;
    s->kind_count = s->queue_count = 0;
    s->handled = s->apart_seen = 0;
    s->name = s->host = s->version = s->commit = SLICE_EMPTY;
    strmap_fini(&s->kind_set);
    strmap_init(&s->kind_set);
}

void session_unroute(struct core *core, struct session *s)
{
    if (s->route)
        idmap_remove(&core->sessions_by_route, s->route);
    s->route = 0;
    s->silence_ends_ms = 0;
    s->welcomed = s->welcome_owed = s->missed = false;
}

void session_drop_held(struct core *core, struct session *s)
{
    core->held_ids -= s->held.cap;
    free(s->held.ids);
    free(s->held.runs);
    free(s->held.ms);
    s->held = (struct held){0};
}

void session_free(struct core *core, struct session *s)
{
    session_unroute(core, s);
    s->state = SESSION_LAPSED;
    session_refresh(core, s);
    list_remove(&s->link);
    strmap_remove(&core->sessions_by_id, slice_of(s->id, SESSION_ID_BYTES));
    core->session_count--;
    breakers_clear(core, s);
    session_labels_free(core, s);
    strmap_fini(&s->kind_set);
    for (int type = 0; type < BREAKER_TYPES; type++)
        strmap_fini(&s->breakers[type]);
    session_drop_held(core, s);
    free(s);
}

void core_worker_missed(struct core *core, const struct action *action)
{
    struct session *s = session_on(core, action->route);
    if (s)
        s->missed = true;
}

static uint64_t session_suspect_ms(const struct core *core)
{
    uint64_t three = core->options.heartbeat_ms * 3, half = core->options.lease_ms / 2;
    return three < half ? three : half;
}

bool session_is_silent(const struct core *core, const struct session *s)
{
    return s->state == SESSION_SUSPECT ||
           core_serving_ms(core) - s->heard >= session_suspect_ms(core);
}

void session_expect_results(const struct core *core, struct session *s)
{
    s->link_busy_until_ms =
        core_serving_ms(core) + min_u64(core->options.lease_ms, RUN_TIMEOUT_GRACE_MS);
}

void session_touch(struct core *core, struct session *s)
{
    if (s->state == SESSION_LAPSED)
        return;
    if (session_is_silent(core, s)) {
        s->resumed_ms = core_serving_ms(core);
        session_expect_results(core, s);
    }
    s->heard = core_serving_ms(core);
    s->silence_ends_ms = s->heard + s->max_silence_ms;
    list_remove(&s->link);
    list_push_back(&core->sessions, &s->link);
    if (s->missed && !s->hello_pending)
        core_emit(core, ACT_WORKER_UNKNOWN, s->route, 0);
    bool refresh = s->full || s->uploading;
    s->full = s->uploading = false;
    if (s->state == SESSION_SUSPECT) {
        s->state = SESSION_ALIVE;
        refresh = true;
    }
    if (refresh)
        session_refresh(core, s);
}

bool session_handles(const struct session *s, const struct lane *lane)
{
    bool queue = false;
    for (uint32_t i = 0; i < s->queue_count && !queue; i++)
        queue = s->queues[i].queue == lane->queue;
    return queue && (s->all_kinds || strmap_get(&s->kind_set, lane->kind));
}

/* The slots of the queue, or NULL if it has the shared ones. */
static struct slot_count *own_slots(const struct session *s, const struct queue *q)
{
    for (uint32_t i = 0; i < s->queue_count; i++)
        if (s->queues[i].queue == q && s->queue_slots[i].slots)
            return &s->queue_slots[i];
    return NULL;
}

void session_count_slot(struct session *s, const struct queue *q, int change)
{
    if (!s->queue_slots)
        return;
    struct slot_count *own = own_slots(s, q);
    (own ? own : &s->shared_slots)->out += (uint32_t)change;
}

int32_t session_queue_room(const struct session *s, const struct queue *q)
{
    if (!s->queue_slots)
        return INT32_MAX;
    const struct slot_count *own = own_slots(s, q), *count = own ? own : &s->shared_slots;
    return (int32_t)count->slots - (int32_t)count->out;
}

/* Its lanes gain or lose a server. */
static void count_in_lanes(struct core *core, struct session *s, bool in)
{
    for (uint32_t i = 0; i < s->queue_count; i++) {
        LIST_FOREACH (it, &s->queues[i].queue->lanes) {
            struct lane *lane = CONTAINER_OF(it, struct lane, link);
            if (!s->all_kinds && !strmap_get(&s->kind_set, lane->kind))
                continue;
            bool was = lane->servers > 0;
            lane->servers = in ? lane->servers + 1 : lane->servers - 1;
            breakers_count_in_lane(s, lane, in ? 1 : -1);
            if (lane_able_servers(lane) < lane->servers) /* the others may be the only ones left */
                core->dispatch_wanted = true;
            if (was != (lane->servers > 0))
                lane_changed(core, lane);
        }
    }
}

bool job_is_awaited(const struct core *core, const struct job *job)
{
    const struct lane *lane = lane_at(core, job->head.lane);
    return job->head.flags & (JOB_NOTIFY | JOB_SCHEDULE | JOB_GROUPED) ||
           job->spec->unique_key.len || job_has_batches(job->spec) || lane->limiter ||
           lane->queue->limiter || idmap_get(&core->waiters, job->head.id);
}

static bool has_full_queue(const struct session *s)
{
    for (uint32_t i = 0; s->queue_slots && i < s->queue_count; i++) {
        const struct slot_count *count =
            s->queue_slots[i].slots ? &s->queue_slots[i] : &s->shared_slots;
        if (count->out >= count->slots)
            return true;
    }
    return false;
}

/* A worker keeps further results until the last ones are acknowledged, and their jobs use up its
 * credit, or the slots of their queue, meanwhile. One that drains has no credit, and leaves after
 * the acknowledgement. */
static bool awaits_ack(const struct core *core, const struct session *s)
{
    if (s->out >= s->credit || s->out > DELAYED_JOBS_MAX || s->awaits_acks || has_full_queue(s))
        return true;
    LIST_FOREACH (it, &s->jobs)
        if (job_is_awaited(core, CONTAINER_OF(it, const struct job, link)))
            return true;
    return false;
}

void session_refresh(struct core *core, struct session *s)
{
    if (core_delays_ends(core) && s->batch == core->batch_last && awaits_ack(core, s))
        core_hurry_ends(core);
    bool serving = session_counts_as_serving(s);
    if (serving != s->serving) {
        s->serving = serving;
        count_in_lanes(core, s, serving);
    }
    bool hungry = session_can_take_job_now(s);
    if (hungry && list_empty(&s->hungry)) {
        list_push_back(&core->hungry, &s->hungry);
        core->dispatch_wanted = true;
    } else if (!hungry) {
        list_remove(&s->hungry);
    }
    uint32_t offered = hungry ? s->credit - s->out : 0;
    core->offered += (uint64_t)offered - s->offered;
    s->offered = offered;
}

static struct op *row_op(struct core *core, struct session *s)
{
    struct op *op = core_op(core, OP_WORKER);
    memcpy(op->worker.session, s->id, SESSION_ID_BYTES);
    s->batch = core->batch_last;
    return op;
}

void session_write(struct core *core, struct session *s, bool lapsed)
{
    struct op *op = row_op(core, s);
    op->worker.lapsed = lapsed;
    op->worker.drained = s->drained;
    op->worker.lost_ms = s->lost_ms;
    op->worker.results_next = s->results_next;
    op->worker.name = core_keep(core, s->name);
}

void session_after_open(const struct core *core, struct session *s)
{
    if (core->open && core->open->op_count > 0)
        s->batch = core->open->number;
}

void session_drop(struct core *core, struct session *s)
{
    row_op(core, s)->worker.drop = true;
    session_free(core, s);
}

void session_set_lapsed(struct core *core, struct session *s)
{
    s->state = SESSION_LAPSED;
    s->credit = 0;
    s->heard = core_serving_ms(core);
    session_refresh(core, s);
    list_remove(&s->link);
    list_push_back(&core->lapsed, &s->link);
}

/* The lease has expired, so its jobs are released. */
static void session_lapse(struct core *core, struct session *s)
{
    bool idle = list_empty(&s->jobs);
    enum loss loss = s->out == 1 || (session_is_reserved_for_suspect(s) && s->suspects == 1)
                         ? LOSS_ALONE
                         : LOSS_SHARED;
    core->stats.lapses++;
    session_drop_held(core, s);
    s->hello_pending = 0;
    session_unroute(core, s);
    session_set_lapsed(core, s);
    breakers_clear(core, s);
    while (!list_empty(&s->jobs)) {
        struct job *job = CONTAINER_OF(s->jobs.next, struct job, link);
        if (job->place == PLACE_STOPPING)
            job_stopped(core, job, NULL);
        else
            change_lapse(core, job, loss);
    }
    s->lost_ms = core->wall_ms;
    session_write(core, s, true);
    publish_worker(core, TOPIC_WORKER_LOST, s->batch, s->name)->event.idle = idle;
}

/* A session without jobs has nothing to keep, and should not go on counting as a worker. */
static uint64_t lapses_at_ms(const struct core *core, const struct session *s)
{
    uint64_t lease_ends_ms = s->heard + core->options.lease_ms;
    return s->out > 0 ? max_u64(lease_ends_ms, s->silence_ends_ms) : lease_ends_ms;
}

static void forget_lapsed(struct core *core)
{
    while (!list_empty(&core->lapsed)) {
        struct session *s = CONTAINER_OF(core->lapsed.next, struct session, link);
        bool old = core_serving_ms(core) - s->heard > LAPSED_KEPT_MS;
        if (s->awaited || (!old && core->session_count <= LAPSED_KEPT_MAX))
            break;
        session_drop(core, s);
    }
}

/* Oldest first: stops at the first session that is fine. */
void sessions_tick(struct core *core)
{
    uint64_t now = core_serving_ms(core);
    LIST_FOREACH_SAFE (it, &core->sessions) {
        struct session *s = CONTAINER_OF(it, struct session, link);
        uint64_t silent = now - s->heard;
        if (silent < session_suspect_ms(core))
            break;
        if (now >= lapses_at_ms(core, s)) {
            session_lapse(core, s);
        } else if (s->state == SESSION_ALIVE) {
            s->state = SESSION_SUSPECT;
            session_refresh(core, s);
            publish_worker(core, TOPIC_WORKER_SUSPECT, 0, s->name);
        }
    }
    forget_lapsed(core);
    start_failures_tick(core);
}

/* The first one in the list may already be suspect, while a later one is not yet. */
uint64_t sessions_deadline(const struct core *core)
{
    uint64_t next = UINT64_MAX;
    LIST_FOREACH (it, &core->sessions) {
        const struct session *s = CONTAINER_OF(it, const struct session, link);
        bool alive = s->state == SESSION_ALIVE;
        uint64_t due = alive ? s->heard + session_suspect_ms(core) : lapses_at_ms(core, s);
        if (due < next)
            next = due;
        if (alive)
            break;
    }
    uint64_t faults = start_failures_deadline(core);
    next = next == UINT64_MAX ? next : next + core->skipped_ms;
    return faults < next ? faults : next;
}

void drain_tell(struct core *core, const struct session *s, uint64_t after)
{
    enum topic topic = !s->drained ? TOPIC_WORKER_RESUMED
                       : s->out    ? TOPIC_WORKER_DRAINING
                                   : TOPIC_WORKER_DRAINED;
    struct action *a = publish_worker(core, topic, after, s->name);
    if (topic != TOPIC_WORKER_DRAINING)
        return;
    char text[40];
    int len = snprintf(text, sizeof text, "%u job%s %s still running", s->out,
                       s->out == 1 ? "" : "s", s->out == 1 ? "is" : "are");
    a->event.text = core_copy(core, after, slice_of(text, (size_t)len));
}

bool drain_keeps(const struct core *core, const struct lane *lane)
{
    LIST_FOREACH (it, &core->sessions) {
        const struct session *s = CONTAINER_OF(it, const struct session, link);
        if (s->drained && s->state != SESSION_DRAINING && session_handles(s, lane))
            return true;
    }
    return false;
}

void tell_abandon(struct core *core, const struct session *s, uint64_t id, uint32_t run,
                  uint64_t after)
{
    if (s->route)
        core_emit_ref(core, after, ACT_ABANDON, s->route, &(struct job_ref){id, run});
}

void tell_stop(struct core *core, struct job *job)
{
    struct session *s = job->session;
    if (!s || !s->route)
        return;
    core_emit_ref(core, job->batch, ACT_STOP_JOBS, s->route,
                  &(struct job_ref){job->head.id, job->head.run});
}
