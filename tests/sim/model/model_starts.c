/* model_starts.c: checks each start against the jobs that the workers really have, and checks that
 * no job waits that could start. Only leases, free slots, breakers and bytes in flight are read
 * from the core. */
#include "broker/core/jobs/inner.h"
#include "broker/core/state.h"
#include "proto/base/compare.h"
#include "tests/sim/model/model_batches.h"
#include "tests/sim/model/model_flow.h"
#include "tests/sim/model/model_retries.h"
#include "tests/sim/model/model_steps.h"

#define OVERDUE_MOST_MS   2000
#define UNSTARTED_MOST_MS 500

/* ---- leases ---- */

struct visitor {
    const struct model *model;
    void (*visit)(struct known_job *j, void *ctx);
    void *ctx;
};

static void visit_if_latest_run(uint64_t id, uint32_t run, void *ctx)
{
    const struct visitor *v = ctx;
    struct known_job *j = model_find_job(v->model, id);
    if (j && j->granted_run == run)
        v->visit(j, v->ctx);
}

static void for_each_run_at_worker(const struct model *m, unsigned worker,
                                   void (*visit)(struct known_job *j, void *ctx), void *ctx)
{
    if (m->workers[worker].runs)
        m->each_run(worker, visit_if_latest_run, &(struct visitor){m, visit, ctx});
}

static void mark_lease_over(struct known_job *j, void *ctx)
{
    (void)ctx;
    j->lease_over = true;
}

static void restore_lease_if_adopted(struct known_job *j, void *ctx)
{
    const struct core *core = ((const struct model *)ctx)->core;
    const struct job *job = j->lease_over ? job_find(core, j->id) : NULL;
    if (job && job->place == PLACE_OUT && job->head.run == j->granted_run && job->changes == 0)
        j->lease_over = false;
}

void model_update_leases(struct model *m)
{
    for (unsigned i = 0; i < MODEL_WORKERS; i++) {
        const struct known_worker *k = &m->workers[i];
        const struct session *s = session_find(m->core, k->session);
        if (!s || (s->state == SESSION_LAPSED && !s->awaited))
            for_each_run_at_worker(m, i, mark_lease_over, NULL);
        else if (s->welcomed)
            for_each_run_at_worker(m, i, restore_lease_if_adopted, m);
    }
}

void model_on_abandon(struct model *m, const struct action *a)
{
    for (uint32_t i = 0; i < a->refs.count; i++) {
        struct known_job *j = model_find_job(m, a->refs.ids[i]);
        if (j && j->granted_run == a->refs.runs[i])
            j->lease_over = true;
    }
}

/* ---- starts ---- */

struct beside {
    const struct known_job *job;
    const struct model *model;
    uint32_t in_queue, of_kind, in_group;
};

static void count_and_check_concurrent_run(struct known_job *other, void *ctx)
{
    struct beside *b = ctx;
    bool overdue =
        b->model->now_ms >= other->timeout_ms || (other->total_timeout && b->model->clock_set);
    if (other == b->job || other->lease_over || overdue)
        return;
    if (other->cancel_handler == b->job->id)
        model_fail("the handler of job %s starts beside the cancelled run", other->args);
    if (other->cancelled_at && other->cancelled_at < b->job->alone_at &&
        other->counts_for == b->job->schedule)
        model_fail("run %s starts beside %s, which is stopping", b->job->args, other->args);
    b->in_queue += other->queue == b->job->queue;
    b->of_kind += other->kind == b->job->kind;
    b->in_group += model_same_group(other, b->job);
    if (model_same_group(other, b->job) && (other->ordered || b->job->ordered))
        model_fail("job %s starts beside %s of its group%s, and one is ordered", b->job->args,
                   other->args, other->ended ? ", which is stopping" : "");
    if (other->ended_at && other->ended_at < b->job->went_at && b->job->run_if == RUN_IF_ENDED &&
        set_has(b->job->after, other->batch))
        model_fail("job %s starts beside %s, for whose end it waits", b->job->args, other->args);
}

static void check_start_within_limits(struct model *m, const struct job *job)
{
    struct known_job *j = model_find_job(m, job->head.id);
    struct beside b = {.job = j, .model = m};
    for (unsigned i = 0; i < MODEL_WORKERS; i++)
        for_each_run_at_worker(m, i, count_and_check_concurrent_run, &b);
    /* If JOBS has waited for a commit, it was handed out while that batch was open. */
    const struct batch *waited = m->core->stored;
    uint64_t decided_ms = waited && job->batch == waited->number ? j->changed_ms : m->now_ms;
    struct start start = {.job = j->args,
                          .passed_ms = decided_ms,
                          .charged_ms = m->now_ms,
                          .sent_ms = m->now_ms,
                          .running = b.in_queue + 1,
                          .prefetched = job->prefetched,
                          .timed = !m->clock_set};
    known_scope_check_start(&m->limits.queues[j->queue], &start);
    start.running = b.of_kind + 1;
    known_scope_check_start(&m->limits.kinds[j->kind], &start);
    start.running = b.in_group + 1;
    start.charged_ms = decided_ms;
    if (j->group != NO_NAME)
        known_scope_check_start(model_group_scope(m, j), &start);
}

void model_on_jobs_started(struct model *m, const struct action *a)
{
    struct job_grant g;
    model_update_leases(m);
    for (uint32_t i = 0; i < a->jobs.count; i++) {
        struct known_job *j = model_find_job(m, a->jobs.jobs[i]->head.id);
        core_job_grant(m->core, a->jobs.jobs[i], &g);
        j->lease_over = j->owed = false;
        j->timeout_ms = m->now_ms + g.run_timeout_ms;
        j->total_timeout = a->jobs.jobs[i]->spec->total_timeout_ms > 0;
    }
    for (uint32_t i = 0; i < a->jobs.count; i++)
        check_start_within_limits(m, a->jobs.jobs[i]);
}

void model_charge_rates_for_jobs(struct model *m, const struct action *a)
{
    for (uint32_t i = 0; i < a->jobs.count; i++) {
        const struct known_job *j = model_find_job(m, a->jobs.jobs[i]->head.id);
        if (!j)
            continue; /* model_on_job_sent() reports that */
        known_scope_charge_rate(&m->limits.queues[j->queue], m->now_ms);
        known_scope_charge_rate(&m->limits.kinds[j->kind], m->now_ms);
    }
}

/* ---- jobs that wait ---- */

/* For each queue and kind, whether a job would start at once if its group allowed it. */
struct openings {
    bool lanes[NAMES][NAMES], any;
    bool unsuspected[NAMES][NAMES]; /* one of the free slots is at a worker without suspects */
};

/* A worker that is on trial or set aside must leave its slot free only while another one is able
 * to take the job. The model counts those itself. */
static bool is_withheld(const struct model *m, const struct session *s, int queue, int kind)
{
    struct slice name = slice_str(kind_names[kind]);
    const struct lane *lane = lane_find(m->core, slice_str(queue_names[queue]), name);
    if (!lane || !breaker_is_open(s, BREAKER_RUNS, name))
        return false;
    LIST_FOREACH (it, &m->core->sessions) {
        const struct session *other = CONTAINER_OF(it, const struct session, link);
        if (other->serving && session_handles(other, lane) && !breakers_any_open(other, name))
            return true;
    }
    return false;
}

static void mark_lanes_with_free_slots(const struct model *m, struct openings *o)
{
    for (unsigned i = 0; i < MODEL_WORKERS; i++) {
        const struct known_worker *k = &m->workers[i];
        const struct session *s = session_find(m->core, k->session);
        if (!k->runs || !s || !session_can_take_job_now(s) || s->out >= s->slots ||
            s->breakers[BREAKER_STARTS].count > 0 || flight_is_full(&s->flight))
            continue;
        o->any = true;
        for (int lane = 0; lane < NAMES * NAMES; lane++) {
            const struct queue *q = queue_find(m->core, slice_str(queue_names[lane / NAMES]));
            bool handles = k->queues[lane / NAMES] && k->kinds[lane % NAMES] &&
                           session_queue_room(s, q) > 0 &&
                           !is_withheld(m, s, lane / NAMES, lane % NAMES);
            o->lanes[lane / NAMES][lane % NAMES] |= handles;
            o->unsuspected[lane / NAMES][lane % NAMES] |= handles && s->suspects == 0;
        }
    }
}

static bool scope_certainly_allows_start(const struct model *m, const struct known_scope *s,
                                         uint64_t used)
{
    const struct core *core = m->core;
    bool limited = limit_is_set(&s->limit) || s->held_ms;
    bool doubt = core->grace_until || core->doubt_count > 0;
    return !(s->limit.capped && doubt) && !(limited && m->clock_set) &&
           known_scope_allows_start(s, used, m->now_ms);
}

static void exclude_paused_or_limited_lanes(const struct model *m, struct openings *o)
{
    uint64_t in_queue[NAMES] = {0}, of_kind[NAMES] = {0};
    LIST_FOREACH (it, &m->core->sessions) {
        LIST_FOREACH (at, &CONTAINER_OF(it, const struct session, link)->jobs) {
            const struct job *job = CONTAINER_OF(at, const struct job, link);
            const struct known_job *j = model_find_job(m, job->head.id);
            in_queue[j->queue]++;
            of_kind[j->kind]++;
        }
    }
    for (int q = 0; q < NAMES; q++) {
        const struct queue *queue = strmap_get(&m->core->queues, slice_str(queue_names[q]));
        bool open = queue && !queue->paused &&
                    scope_certainly_allows_start(m, &m->limits.queues[q], in_queue[q]);
        for (int k = 0; k < NAMES; k++)
            o->lanes[q][k] &=
                open && scope_certainly_allows_start(m, &m->limits.kinds[k], of_kind[k]);
    }
}

struct line {                        /* the blocked jobs of one group */
    const struct known_job *blocked; /* a blocked job for which a slot is free, or NULL */
    bool ordered;                    /* one of the blocked jobs is ordered */
    bool no_slot;                    /* one of the blocked jobs has no free slot */
    uint64_t unstarted;              /* ready jobs that no worker has */
};

/* Unless jobs are ordered, only the group's limits hold a job back. Jobs that are ready and cannot
 * start count against those only for a moment, once the core knows which jobs run. */
static void check_line_not_stuck(const struct model *m, const struct line *line)
{
    const struct known_job *j = line->blocked;
    const struct known_scope *group = &m->limits.groups[j->queue][j->group];
    const struct group_state *stored = &m->groups[j->queue][j->group];
    bool owned = stored->owner && !model_find_job(m, stored->owner)->blocked;
    uint64_t since_ms = max_u64(m->group_changed_ms[j->queue][j->group], m->runs_unknown_ms);
    bool settled = m->now_ms > since_ms + UNSTARTED_MOST_MS && core_knows_runs(m->core);
    uint64_t running = stored->active - line->unstarted;
    if (owned || (line->ordered && (line->no_slot || stored->active > 0)) ||
        (line->unstarted && limit_is_set(&group->limit) && !settled) ||
        !scope_certainly_allows_start(m, group, running))
        return;
    model_fail("a slot is free, and job %s of %s is blocked, with %llu running", j->args,
               group->name, (unsigned long long)running);
}

static void check_and_tally_waiting_job(const struct model *m, const struct known_job *j,
                                        const struct openings *o, struct line *line)
{
    const struct job *job = job_find(m->core, j->id);
    bool open = o->lanes[j->queue][j->kind];
    bool apart = job && job->place == PLACE_APART && !o->unsuspected[j->queue][j->kind];
    bool waits = j->state == JOB_READY && !(job && job->session) && !apart;
    if (waits && open && !(job && job->place == PLACE_DOUBT))
        model_fail("a slot is free, and job %s is ready", j->args);
    if (j->unique == UNIQUE_DEBOUNCED && j->state == JOB_SCHEDULED && !j->blocked && j->run == 1 &&
        !m->clock_set && m->wall_ms > j->created_ms + DEBOUNCE_MAX_MS)
        model_fail("job %s is postponed beyond its debounce_max", j->args);
    line->unstarted += waits;
    if (j->blocked) {
        line->blocked = open ? j : line->blocked;
        line->ordered |= j->ordered;
        line->no_slot |= !open;
    }
}

/* Returns NULL if the job may go on waiting. */
static const char *reason_to_end(const struct model *m, struct known_job *j)
{
    if (model_retries_must_give_way(m, j))
        return "successor was due";
    if (j->expires_ms && j->expires_ms <= m->wall_ms)
        return "expiry";
    return j->begun_ms && j->begun_ms + j->total_timeout_ms <= m->wall_ms ? "total_timeout" : NULL;
}

/* Wherever a job waits, it soon ends or is parked once there is a reason. */
static void check_overdue_job_ends(const struct model *m, struct known_job *j)
{
    const struct job *job = job_find(m->core, j->id);
    bool waits = j->state != JOB_PARKED && !(job && (job->session || job->place == PLACE_DOUBT));
    const char *reason = reason_to_end(m, j);
    if (!waits || !reason || m->clock_set)
        j->overdue_ms = 0;
    else if (!j->overdue_ms)
        j->overdue_ms = m->now_ms;
    else if (m->now_ms > j->overdue_ms + OVERDUE_MOST_MS)
        model_fail("job %s is still %s, %llu ms after its %s", j->args,
                   j->blocked || j->in_line ? "blocked" : job_state_name(j->state),
                   (unsigned long long)(m->now_ms - j->overdue_ms), reason);
}

void model_check_no_job_stuck(struct model *m)
{
    const struct core *core = m->core;
    struct openings o = {0};
    struct line lines[NAMES][GROUP_NAMES] = {0}, no_group = {0};
    known_limits_mark_in_force(&m->limits, m->now_ms);
    if (core_wants_turn(core) || m->now_ms >= core_next_deadline(core))
        return;
    model_batches_check_idle(m);
    model_steps_check_idle(m);
    LIST_FOREACH (it, &m->alive) {
        check_overdue_job_ends(m, CONTAINER_OF(it, struct known_job, link));
    }
    mark_lanes_with_free_slots(m, &o);
    if (!o.any || core->out >= core->options.out_max)
        return;
    exclude_paused_or_limited_lanes(m, &o);
    LIST_FOREACH (it, &m->alive) {
        const struct known_job *j = CONTAINER_OF(it, const struct known_job, link);
        check_and_tally_waiting_job(m, j, &o,
                                    j->group == NO_NAME ? &no_group : &lines[j->queue][j->group]);
    }
    for (int i = 0; i < NAMES * GROUP_NAMES; i++)
        if (lines[i / GROUP_NAMES][i % GROUP_NAMES].blocked)
            check_line_not_stuck(m, &lines[i / GROUP_NAMES][i % GROUP_NAMES]);
}
