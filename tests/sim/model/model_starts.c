/* model_starts.c: judges each start by what the workers really have, and each pause by what could
 * start. Only leases and free slots are read from the core. */
#include "broker/core/state.h"
#include "tests/sim/model/model_batches.h"
#include "tests/sim/model/model_flow.h"
#include "tests/sim/peers.h"

/* ---- leases ---- */

/* Calls `visit` for the runs that a worker has not ended, and for those on their way to it. */
static void for_runs(struct world *w, const struct worker *k,
                     void (*visit)(struct known_job *j, void *ctx), void *ctx)
{
    for (uint32_t i = 0; i < k->held_count; i++) {
        struct known_job *j = model_job(&w->model, k->held[i].id);
        if (!k->held[i].reported && j->granted_run == k->held[i].run)
            visit(j, ctx);
    }
    LIST_FOREACH (it, &k->down) {
        const struct message *m = CONTAINER_OF(it, const struct message, link);
        for (uint32_t i = 0; m->type == ACT_JOBS && m->hello == k->hello && i < m->count; i++) {
            struct known_job *j = model_job(&w->model, m->items[i].id);
            if (j->granted_run == m->items[i].run)
                visit(j, ctx);
        }
    }
}

static void lose(struct known_job *j, void *ctx)
{
    (void)ctx;
    j->lease_over = true;
}

static void adopt(struct known_job *j, void *core)
{
    const struct job *job = j->lease_over ? job_find(core, j->id) : NULL;
    if (job && job->place == PLACE_OUT && job->head.run == j->granted_run && job->changes == 0)
        j->lease_over = false;
}

void model_leases(struct world *w)
{
    for (int i = 0; i < WORKERS; i++) {
        const struct worker *k = &w->workers[i];
        const struct session *s = session_find(w->h.core, k->session);
        if (!k->route) /* not begun yet */
            continue;
        if (!s || (s->state == SESSION_LAPSED && !s->awaited))
            for_runs(w, k, lose, NULL);
        else if (s->welcomed)
            for_runs(w, k, adopt, w->h.core);
    }
}

void model_abandoned(struct world *w, const struct action *a)
{
    for (uint32_t i = 0; i < a->refs.count; i++) {
        struct known_job *j = model_job(&w->model, a->refs.ids[i]);
        if (j && j->granted_run == a->refs.runs[i])
            j->lease_over = true;
    }
}

/* ---- starts ---- */

struct beside {
    const struct known_job *job;
    uint64_t now_ms;
    uint32_t in_queue, of_kind, in_group;
};

static void count_beside(struct known_job *other, void *ctx)
{
    struct beside *b = ctx;
    if (other == b->job || other->lease_over || b->now_ms >= other->timeout_ms)
        return;
    b->in_queue += other->queue == b->job->queue;
    b->of_kind += other->kind == b->job->kind;
    b->in_group += model_together(other, b->job);
    if (model_together(other, b->job) && (other->ordered || b->job->ordered))
        model_broken("job %s starts beside %s of its group%s, and one is ordered", b->job->args,
                     other->args, other->ended ? ", which is stopping" : "");
    if (other->ended_at && other->ended_at < b->job->went_at && b->job->run_if == RUN_IF_ENDED &&
        set_has(b->job->after, other->batch))
        model_broken("job %s starts beside %s, for whose end it waits", b->job->args, other->args);
}

static void judge_start(struct world *w, const struct job *job)
{
    struct model *m = &w->model;
    struct known_job *j = model_job(m, job->head.id);
    struct beside b = {.job = j, .now_ms = m->now_ms};
    for (int i = 0; i < WORKERS; i++)
        for_runs(w, &w->workers[i], count_beside, &b);
    /* If JOBS has waited for a commit, it was handed out while that batch was open. */
    const struct batch *waited = w->h.core->stored;
    uint64_t decided_ms = waited && job->batch == waited->number ? j->changed_ms : m->now_ms;
    struct start start = {.job = j->args,
                          .passed_ms = decided_ms,
                          .charged_ms = m->now_ms,
                          .sent_ms = m->now_ms,
                          .running = b.in_queue + 1,
                          .prefetched = job->prefetched,
                          .timed = !m->clock_set};
    known_scope_judge(&m->limits.queues[j->queue], &start);
    start.running = b.of_kind + 1;
    known_scope_judge(&m->limits.kinds[j->kind], &start);
    start.running = b.in_group + 1;
    start.passed_ms = j->ready_ms;
    start.charged_ms = decided_ms;
    if (j->group != NO_NAME)
        known_scope_judge(model_group(m, j), &start);
}

void model_started(struct world *w, const struct action *a)
{
    struct job_grant g;
    w->model.now_ms = w->h.now_ms;
    model_leases(w);
    for (uint32_t i = 0; i < a->jobs.count; i++) {
        struct known_job *j = model_job(&w->model, a->jobs.jobs[i]->head.id);
        core_job_grant(w->h.core, a->jobs.jobs[i], &g);
        j->lease_over = j->owed = false;
        j->may_have_started = true;
        j->timeout_ms = w->h.now_ms + g.run_timeout_ms;
    }
    for (uint32_t i = 0; i < a->jobs.count; i++)
        judge_start(w, a->jobs.jobs[i]);
}

void model_offered(struct world *w, const struct action *a)
{
    for (uint32_t i = 0; i < a->jobs.count; i++) {
        const struct known_job *j = model_job(&w->model, a->jobs.jobs[i]->head.id);
        if (!j)
            continue; /* model_granted() says so */
        known_scope_charge(&w->model.limits.queues[j->queue], w->h.now_ms);
        known_scope_charge(&w->model.limits.kinds[j->kind], w->h.now_ms);
    }
}

/* ---- pauses ---- */

/* Whether a job would start at once, if its group let it. */
struct openings {
    bool lanes[NAMES][NAMES], any;
};

static void find_free_slots(const struct world *w, struct openings *o)
{
    for (int i = 0; i < WORKERS; i++) {
        const struct worker *k = &w->workers[i];
        const struct session *s = session_find(w->h.core, k->session);
        if (!s || !session_hungers(s) || s->out >= s->slots || s->faults.count > 0)
            continue;
        o->any = true;
        for (int lane = 0; lane < NAMES * NAMES; lane++)
            o->lanes[lane / NAMES][lane % NAMES] |=
                k->queues[lane / NAMES] && k->kinds[lane % NAMES];
    }
}

static bool scope_open(const struct world *w, const struct known_scope *s, uint64_t used)
{
    const struct core *core = w->h.core;
    bool limited = limit_any(&s->limit) || s->held_ms;
    bool doubt = core->grace_until || core->doubt_count > 0;
    return !(s->limit.capped && doubt) && !(limited && w->model.clock_set) &&
           known_scope_allows(s, used, w->h.now_ms);
}

static void apply_limits(const struct world *w, struct openings *o)
{
    uint64_t in_queue[NAMES] = {0}, of_kind[NAMES] = {0};
    LIST_FOREACH (it, &w->h.core->sessions) {
        LIST_FOREACH (at, &CONTAINER_OF(it, const struct session, link)->jobs) {
            const struct job *job = CONTAINER_OF(at, const struct job, link);
            const struct known_job *j = model_job(&w->model, job->head.id);
            in_queue[j->queue]++;
            of_kind[j->kind]++;
        }
    }
    for (int q = 0; q < NAMES; q++) {
        const struct queue *queue = strmap_get(&w->h.core->queues, slice_str(queue_names[q]));
        bool open =
            queue && !queue->paused && scope_open(w, &w->model.limits.queues[q], in_queue[q]);
        for (int k = 0; k < NAMES; k++)
            o->lanes[q][k] &= open && scope_open(w, &w->model.limits.kinds[k], of_kind[k]);
    }
}

struct line { /* of a group */
    const struct known_job *blocked;
    bool ordered;   /* one of the blocked jobs is */
    bool no_slot;   /* for one of them */
    bool unstarted; /* a ready job has not started, and may have reserved a start */
};

static void judge_line(const struct world *w, const struct line *line)
{
    const struct known_job *j = line->blocked;
    const struct known_scope *group = &w->model.limits.groups[j->queue][j->group];
    const struct group_state *stored = &w->model.groups[j->queue][j->group];
    uint64_t active = stored->active;
    bool owned = stored->owner && !model_job(&w->model, stored->owner)->blocked;
    if (line->no_slot || owned || (line->ordered && active > 0) ||
        (line->unstarted && group->limit.rate_count) || !scope_open(w, group, active))
        return;
    model_broken("a slot is free, and job %s of %s is blocked, with %llu active", j->args,
                 group->name, (unsigned long long)active);
}

static void judge_waiting(const struct world *w, const struct known_job *j,
                          const struct openings *o, struct line *line)
{
    const struct job *job = job_find(w->h.core, j->id);
    bool open = o->lanes[j->queue][j->kind];
    bool waits = j->state == JOB_READY && !(job && job->session);
    if (waits && open && !(job && job->place == PLACE_DOUBT))
        model_broken("a slot is free, and job %s is ready", j->args);
    if (j->unique == UNIQUE_DEBOUNCED && j->state == JOB_SCHEDULED && !j->blocked && j->run == 1 &&
        !w->model.clock_set && harness_wall_ms(&w->h) > j->created_ms + DEBOUNCE_MAX_MS)
        model_broken("job %s is postponed beyond its debounce_max", j->args);
    line->unstarted |= waits;
    if (j->blocked) {
        line->blocked = j;
        line->ordered |= j->ordered;
        line->no_slot |= !open;
    }
}

void model_idle(struct world *w)
{
    const struct core *core = w->h.core;
    struct openings o = {0};
    struct line lines[NAMES][GROUP_NAMES] = {0}, no_group = {0};
    known_limits_settle(&w->model.limits, w->h.now_ms);
    if (core_wants_turn(core) || w->h.now_ms >= core_next_deadline(core))
        return;
    model_batches_idle(&w->model);
    find_free_slots(w, &o);
    if (!o.any || core->out >= core->options.out_max)
        return;
    apply_limits(w, &o);
    LIST_FOREACH (it, &w->model.alive) {
        const struct known_job *j = CONTAINER_OF(it, const struct known_job, link);
        judge_waiting(w, j, &o, j->group == NO_NAME ? &no_group : &lines[j->queue][j->group]);
    }
    for (int i = 0; i < NAMES * GROUP_NAMES; i++)
        if (lines[i / GROUP_NAMES][i % GROUP_NAMES].blocked)
            judge_line(w, &lines[i / GROUP_NAMES][i % GROUP_NAMES]);
}
