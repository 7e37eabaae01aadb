/* check.c: what must hold of the core between any two steps. It reads the core's own structures:
 * the point is that its counters and lists, each kept up to date by many hands, say the same. */
#include "tests/core/check.h"

#include <stdio.h>

#include "broker/core/jobs/inner.h"

#define WHY_BYTES 256

/* Says what is wrong, once. */
#define MUST(cond, ...)                                                                            \
    do {                                                                                           \
        if (!(cond)) {                                                                             \
            snprintf(why, WHY_BYTES, __VA_ARGS__);                                                 \
            return false;                                                                          \
        }                                                                                          \
    } while (0)

struct totals {
    uint64_t out, running, doubt, due, late, waiting, cost, unsent_bytes;
    double blob_bytes; /* each job adds its part of its blob */
    uint32_t bands_active;
};

static unsigned long long ull(uint64_t value)
{
    return value;
}

static uint32_t list_length(const struct list *l)
{
    uint32_t n = 0;
    LIST_FOREACH (it, l) {
        n++;
    }
    return n;
}

static bool in_list(const struct list *node)
{
    return node->next != node;
}

/* ---- batches ---- */

static uint32_t ops_on(const struct batch *b, const struct job *job)
{
    uint32_t n = 0;
    for (uint32_t i = 0; b && i < b->op_count; i++) {
        const struct op *op = &b->ops[i];
        if (op->type == OP_UPDATE || op->type == OP_ARGS)
            n += op->update.job == job;
        for (uint32_t r = 0; op->type == OP_END && r < op->end.count; r++)
            n += op->end.rows[r].job == job;
    }
    return n;
}

static uint32_t changes_on(const struct core *core, const struct job *job)
{
    uint32_t n = ops_on(core->open, job);
    for (uint32_t i = 0; i < core->in_flight_count; i++)
        n += ops_on(core->in_flight[i], job);
    return n;
}

/* ---- jobs ---- */

static bool state_fits(const struct job *job)
{
    switch (job->place) {
    case PLACE_WAITING:
    case PLACE_RETURNED:
    case PLACE_APART:
    case PLACE_DOUBT:
        return job->head.state == JOB_READY;
    case PLACE_OUT:
        return job->head.state == JOB_RUNNING;
    case PLACE_STOPPING:
        return job->head.state == JOB_CANCELLED;
    case PLACE_DUE:
    case PLACE_LATE:
        return job->head.state == JOB_SCHEDULED;
    default:
        return true;
    }
}

static bool job_check(const struct core *core, const struct job *job, struct totals *t, char *why)
{
    unsigned long long id = job->head.id;
    uint32_t changes = changes_on(core, job);
    bool out = job->place == PLACE_OUT || job->place == PLACE_STOPPING;
    bool waits = job->place == PLACE_WAITING || job->place == PLACE_RETURNED;
    MUST(job->place < PLACE_COUNT, "job %llu: no such place", id);
    MUST(state_fits(job), "job %llu: state %u in place %u", id, job->head.state, job->place);
    MUST(job->changes == changes, "job %llu: %u changes, but %u are on their way", id, job->changes,
         changes);
    MUST(job->place != PLACE_NONE || changes > 0, "job %llu stays in memory for nothing", id);
    MUST(out == (job->session != NULL), "job %llu: place %u, but session %p", id, job->place,
         (void *)job->session);
    MUST(in_list(&job->clock) == out, "job %llu: place %u and the clock disagree", id, job->place);
    MUST(!job->unsent || job->place == PLACE_OUT, "job %llu: unsent in place %u", id, job->place);
    MUST(!job->unsent || changes > 0, "job %llu: unsent, and nothing is on its way", id);
    MUST(heap_has(&job->node) == (job->place == PLACE_RETURNED || job->place == PLACE_DUE),
         "job %llu: place %u and the heap disagree", id, job->place);
    MUST(job->place != PLACE_APART || job_is_suspect(job), "job %llu is apart for nothing", id);
    MUST(out || !job->suspect, "job %llu counts as a suspect at no session", id);
    MUST(waits || changes > 0 || !job->blob, "job %llu keeps its args outside a window", id);
    MUST(!out || job->unsent || !job->blob, "job %llu is out and keeps its args", id);
    t->out += out;
    t->running += job->place == PLACE_OUT;
    t->doubt += job->place == PLACE_DOUBT;
    t->due += job->place == PLACE_DUE;
    t->late += job->place == PLACE_LATE;
    t->waiting += waits;
    t->unsent_bytes += job->unsent ? job->flight_reserved : 0;
    if (waits)
        t->cost += job->own_bytes;
    if (waits && job->blob)
        t->blob_bytes += (double)job->blob->bytes.len / job->blob->cached;
    return true;
}

static bool jobs_check(const struct core *core, struct totals *t, char *why)
{
    size_t cursor = 0;
    uint64_t id;
    for (const struct job *job; (job = idmap_next(&core->jobs, &cursor, &id));) {
        MUST(job->head.id == id, "job %llu is kept as %llu", ull(job->head.id), ull(id));
        if (!job_check(core, job, t, why))
            return false;
    }
    MUST(t->out == core->out, "%llu jobs are out, not %u", ull(t->out), core->out);
    MUST(t->doubt == core->doubt_count && t->doubt == list_length(&core->doubt),
         "%llu jobs are in doubt, not %llu", ull(t->doubt), ull(core->doubt_count));
    MUST(t->due == core->due.count + core->due_at.count, "%llu jobs are due, not %zu", ull(t->due),
         core->due.count + core->due_at.count);
    MUST(t->late == core->late_count && !t->late == list_empty(&core->late_queues),
         "%llu jobs are late, not %u", ull(t->late), core->late_count);
    MUST(t->unsent_bytes == core->unsent_bytes, "%llu bytes are unsent, not %llu",
         ull(t->unsent_bytes), ull(core->unsent_bytes));
    t->cost += (uint64_t)(2 * t->blob_bytes + 1) / 2;
    MUST(t->cost == core->window_bytes, "the windows hold %llu bytes, not %llu", ull(t->cost),
         ull(core->window_bytes));
    return true;
}

/* ---- bands ---- */

static bool waiting_check(const struct band *band, uint32_t *ret_marked, char *why)
{
    const struct job *first_unmarked = NULL;
    uint64_t last = 0;
    LIST_FOREACH (it, &band->waiting) {
        const struct job *job = CONTAINER_OF(it, const struct job, link);
        MUST(job->head.seq > last, "job %llu is out of order in its band", ull(job->head.id));
        MUST(job->place == PLACE_WAITING, "job %llu is in a band by mistake", ull(job->head.id));
        last = job->head.seq;
        if (!first_unmarked && job->head.seq > band->mark)
            first_unmarked = job;
        *ret_marked += job->marked;
    }
    MUST(band->unmarked == first_unmarked, "lane %u priority %u: unmarked is wrong",
         band->lane->number, band->priority);
    return true;
}

static bool band_check(const struct core *core, const struct band *band, struct totals *t,
                       char *why)
{
    uint32_t n = band->lane->number, p = band->priority, marked = 0;
    if (!waiting_check(band, &marked, why))
        return false;
    for (size_t i = 0; i < band->returned.count; i++)
        marked += CONTAINER_OF(band->returned.nodes[i], const struct job, node)->marked;
    uint32_t resident = list_length(&band->waiting) + (uint32_t)band->returned.count;
    bool eligible = lane_is_open(band->lane) && !limiter_is_closed(band->lane->limiter) &&
                    (band->loading || band->turns || band_head(band));
    MUST(resident == band->resident, "lane %u priority %u: %u resident, not %u", n, p, resident,
         band->resident);
    MUST(marked == band->marked, "lane %u priority %u: %u marked, not %u", n, p, marked,
         band->marked);
    MUST(core->in_flight_count > 0 || core->open || band->marked_coming == 0,
         "lane %u priority %u: %u marked are still coming", n, p, band->marked_coming);
    MUST(band->mark_stored <= band->mark, "lane %u priority %u: the mark is behind the stored one",
         n, p);
    MUST(heap_has(&band->node) == eligible, "lane %u priority %u: eligible %d, but in the heap %d",
         n, p, eligible, heap_has(&band->node));
    MUST(band->ready == (eligible && band_ready(band)), "lane %u priority %u: ready is wrong", n,
         p);
    MUST(lane_is_open(band->lane) || resident == 0, "lane %u is closed and has %u in its window", n,
         resident);
    MUST(in_list(&band->window_link) || resident == 0 || (resident == 1 && !band_head(band)->blob),
         "lane %u priority %u: its window would never be trimmed", n, p);
    MUST(resident > 0 || band->complete || band->loading || !lane_is_open(band->lane),
         "lane %u priority %u: its backlog would never be read", n, p);
    t->bands_active += resident > 0;
    return true;
}

static uint32_t servers_of(const struct core *core, const struct lane *lane,
                           uint32_t open[BREAKER_TYPES])
{
    uint32_t n = 0;
    LIST_FOREACH (it, &core->sessions) {
        const struct session *s = CONTAINER_OF(it, const struct session, link);
        if (!s->serving || !session_handles(s, lane))
            continue;
        n++;
        for (enum breaker_type type = 0; type < BREAKER_TYPES; type++)
            open[type] += breaker_is_open(s, type, lane->kind);
    }
    return n;
}

static bool lanes_check(const struct core *core, struct totals *t, char *why)
{
    for (uint32_t n = 1; n < core->lane_cap; n++) {
        const struct lane *lane = core->lanes[n];
        if (!lane)
            continue;
        uint32_t open[BREAKER_TYPES] = {0}, servers = servers_of(core, lane, open);
        MUST(lane->servers == servers, "lane %u: %u servers, not %u", n, servers, lane->servers);
        for (int type = 0; type < BREAKER_TYPES; type++)
            MUST(lane->open_breakers[type] == open[type], "lane %u: %u open breakers, not %u", n,
                 open[type], lane->open_breakers[type]);
        MUST(open[BREAKER_RUNS] + open[BREAKER_STARTS] <= servers,
             "lane %u: a server has two open breakers", n);
        for (int p = 0; p < PRIORITY_COUNT; p++)
            if (lane->bands[p] && !band_check(core, lane->bands[p], t, why))
                return false;
    }
    MUST(t->bands_active == core->bands_active, "%u bands are active, not %u", t->bands_active,
         core->bands_active);
    return true;
}

/* ---- sessions ---- */

static bool slots_check(const struct core *core, const struct session *s, char *why)
{
    uint32_t shared_out = s->out, shared_slots = s->slots;
    for (uint32_t i = 0; i < s->queue_count; i++) {
        const struct slot_count *own = &s->queue_slots[i];
        uint32_t out = 0;
        LIST_FOREACH (it, &s->jobs) {
            const struct job *job = CONTAINER_OF(it, const struct job, link);
            out += own->slots && lane_at(core, job->head.lane)->queue == s->queues[i].queue;
        }
        MUST(out == own->out, "session %.*s: %u in the slots of %.*s, not %u", SLICE_FMT(s->name),
             out, SLICE_FMT(s->queue_names[i]), own->out);
        shared_out -= out;
        shared_slots -= own->slots;
    }
    MUST(shared_out == s->shared_slots.out && shared_slots == s->shared_slots.slots,
         "session %.*s: %u in %u shared slots, not %u in %u", SLICE_FMT(s->name), shared_out,
         shared_slots, s->shared_slots.out, s->shared_slots.slots);
    return true;
}

static bool session_check(const struct core *core, const struct session *s, char *why)
{
    uint32_t out = list_length(&s->jobs);
    uint32_t suspects = 0;
    LIST_FOREACH (it, &s->jobs)
        suspects += CONTAINER_OF(it, const struct job, link)->suspect;
    bool hungry = s->welcomed && s->state == SESSION_ALIVE && !s->full && !s->drained &&
                  !s->uploading && s->out < s->credit && !session_is_reserved_for_suspect(s);
    MUST(suspects == s->suspects, "session %.*s: %u suspects, not %u", SLICE_FMT(s->name), suspects,
         s->suspects);
    MUST(out == s->out, "session %.*s: %u out, not %u", SLICE_FMT(s->name), out, s->out);
    MUST(in_list(&s->hungry) == hungry, "session %.*s: hungry %d, but in the list %d",
         SLICE_FMT(s->name), hungry, in_list(&s->hungry));
    MUST(!s->route || session_on(core, s->route) == s, "session %.*s: its route is another's",
         SLICE_FMT(s->name));
    MUST(session_find(core, s->id) == s, "session %.*s is not found", SLICE_FMT(s->name));
    MUST(s->state != SESSION_LAPSED || (out == 0 && !s->route && !s->serving),
         "session %.*s has lapsed and still holds something", SLICE_FMT(s->name));
    MUST(!s->drained || !s->serving, "session %.*s is drained and serves", SLICE_FMT(s->name));
    MUST(!s->grants && s->grant_count == 0, "session %.*s: grants were not sent",
         SLICE_FMT(s->name));
    LIST_FOREACH (it, &s->jobs) {
        const struct job *job = CONTAINER_OF(it, const struct job, link);
        MUST(job->session == s, "job %llu is listed at another session", ull(job->head.id));
    }
    return !s->queue_slots || slots_check(core, s, why);
}

static bool sessions_check(const struct core *core, char *why)
{
    uint32_t awaited = 0, count = 0;
    uint64_t heard = 0;
    LIST_FOREACH (it, &core->sessions) {
        const struct session *s = CONTAINER_OF(it, const struct session, link);
        count++;
        MUST(s->state != SESSION_LAPSED, "a lapsed session is among the living");
        MUST(s->heard >= heard, "the sessions are out of order");
        heard = s->heard;
        if (!session_check(core, s, why))
            return false;
    }
    LIST_FOREACH (it, &core->lapsed) {
        const struct session *s = CONTAINER_OF(it, const struct session, link);
        count++;
        awaited += s->awaited;
        MUST(s->state == SESSION_LAPSED, "a living session is among the lapsed");
        if (!session_check(core, s, why))
            return false;
    }
    MUST(count == core->session_count, "%u sessions, not %u", count, core->session_count);
    MUST(awaited == core->awaited, "%u sessions are awaited, not %u", awaited, core->awaited);
    return true;
}

static bool queues_check(const struct core *core, const struct totals *t, bool idle, char *why)
{
    uint64_t out = 0;
    size_t cursor = 0;
    for (const struct queue *q; (q = strmap_next(&core->queues, &cursor));) {
        out += q->out;
        uint64_t of_lanes = 0;
        LIST_FOREACH (it, &q->lanes) {
            const struct lane *lane = CONTAINER_OF(it, const struct lane, link);
            of_lanes += lane->out;
            MUST(!idle || lane->uncommitted_ends == 0,
                 "%lld ends of runs are not committed, but nothing is on its way",
                 (long long)lane->uncommitted_ends);
            MUST((int64_t)lane->out + lane->uncommitted_ends >= 0,
                 "%llu jobs run, and %lld ends are not committed", ull(lane->out),
                 (long long)lane->uncommitted_ends);
        }
        MUST(of_lanes == q->out, "a queue runs %llu jobs, and its lanes %llu", ull(q->out),
             ull(of_lanes));
    }
    MUST(out == t->running, "%llu jobs run, not %llu", ull(t->running), ull(out));
    return true;
}

/* ---- schedules ---- */

static bool run_check(const struct core *core, const struct schedule *s, uint64_t *ret_runs,
                      char *why)
{
    for (uint32_t i = 0; i < s->run_count; i++)
        MUST(idmap_get(&core->schedules.runs, s->runs[i]) == s,
             "run %llu of schedule %.*s is not found", ull(s->runs[i]), SLICE_FMT(s->name));
    *ret_runs += s->run_count;
    return true;
}

static bool schedule_check(const struct core *core, const struct schedule *s, bool idle, char *why)
{
    bool could_run = s->waiting_ms && s->run_count == 0 && !s->paused && !s->waiting_sent;
    MUST(idmap_get(&core->schedules.by_revision, s->revision) == s,
         "schedule %.*s is not found by its revision", SLICE_FMT(s->name));
    if (s->deleted) {
        MUST(s->run_count == 0 && !in_list(&s->waiting_link) && !s->blob,
             "schedule %.*s is deleted and holds something", SLICE_FMT(s->name));
        return true;
    }
    MUST(strmap_get(&core->schedules.by_name, s->name) == s &&
             idmap_get(&core->schedules.by_number, s->number) == s,
         "schedule %.*s is not found", SLICE_FMT(s->name));
    MUST(s->kept_ms <= s->through_ms, "schedule %.*s: %llu is stored, and judged is %llu",
         SLICE_FMT(s->name), ull(s->kept_ms), ull(s->through_ms));
    /* The list may have more: fire_waiting() looks again, and drops them. */
    MUST(!could_run || in_list(&s->waiting_link), "schedule %.*s: nothing will start its run",
         SLICE_FMT(s->name));
    MUST(!idle || (list_empty(&s->notes) && !s->waiting_sent && s->kept_ms == s->through_ms),
         "schedule %.*s waits for the store, but nothing is on its way", SLICE_FMT(s->name));
    return true;
}

static bool schedules_check(const struct core *core, bool idle, char *why)
{
    const struct schedule_set *set = &core->schedules;
    uint64_t revision = 0, runs = 0, bytes = 0, count = 0, deleted = 0;
    LIST_FOREACH (it, &set->all) {
        const struct schedule *s = CONTAINER_OF(it, const struct schedule, link);
        MUST(s->revision > revision, "the schedules are out of order");
        revision = s->revision;
        bytes += s->def.bytes.len;
        count++;
        deleted += s->deleted;
        if (!schedule_check(core, s, idle, why) || !run_check(core, s, &runs, why))
            return false;
    }
    MUST(runs == set->runs.count, "%llu runs of schedules, not %zu", ull(runs), set->runs.count);
    MUST(bytes == set->bytes, "%llu bytes of schedules, not %llu", ull(bytes), ull(set->bytes));
    MUST(deleted == set->deleted_count && count == set->by_revision.count &&
             count - deleted == set->by_name.count && count - deleted == set->by_number.count,
         "the schedules are miscounted");
    MUST(revision <= set->revision && list_length(&set->polls) == set->poll_count,
         "the polls are miscounted");
    return true;
}

/* Whenever nothing is left to be done, nobody with a free slot has been passed over. */
static bool health_check(const struct core *core, char *why)
{
    struct health health;
    core_get_health(core, &health);
    MUST(health.count == 0 || strcmp(health.reasons[0].code, "dispatch_stalled") != 0,
         "it takes itself for ill: %s", health.reasons[0].text);
    return true;
}

/* ---- all ---- */

bool core_check_idle(const struct core *core)
{
    return core->in_flight_count == 0 && (!core->open || core->open->op_count == 0);
}

bool core_check(const struct core *core, char *why)
{
    struct totals t = {0};
    bool idle = core_check_idle(core);
    if (!jobs_check(core, &t, why) || !lanes_check(core, &t, why) || !sessions_check(core, why) ||
        !queues_check(core, &t, idle, why) || !schedules_check(core, idle, why))
        return false;
    MUST(!idle || core->uncommitted == 0, "%llu bytes are uncommitted, but nothing is on its way",
         ull(core->uncommitted));
    MUST(!idle || core->not_resident == 0,
         "%llu late jobs are asked for, but nothing is on its way", ull(core->not_resident));
    MUST(!idle || core->read_cost == 0, "a read cost of %llu is left, but nothing is on its way",
         ull(core->read_cost));
    MUST((core->waited_ids == 0) == list_empty(&core->waiting), "the waiters are miscounted");
    return !idle || core_wants_turn(core) || health_check(core, why);
}

bool core_check_empty(const struct core *core, char *why)
{
    if (!core_check(core, why))
        return false;
    MUST(core->jobs.count == 0, "%zu jobs are still in memory", core->jobs.count);
    MUST(core->window_bytes == 0, "%llu bytes are still in the windows", ull(core->window_bytes));
    MUST(core->in_flight_count == 0, "batches are still on their way");
    MUST(!core_wants_turn(core), "it wants turn after turn");
    MUST(core->waited_ids == 0 && core->waiters.count == 0, "somebody still waits");
    return true;
}
