/* model_events.c: gives the core's events and actions, and the store's transactions, to the parts
 * of the model. It keeps the details of each request until the reply, which lacks them. */
#include <stdio.h>
#include <stdlib.h>

#include "broker/core/state.h"
#include "tests/core/check.h"
#include "tests/sim/model/model_batches.h"
#include "tests/sim/model/model_flow.h"
#include "tests/sim/model/model_history.h"
#include "tests/sim/model/model_schedules.h"
#include "tests/sim/model/model_steps.h"

#define SCHEDULE_NAME_BYTES 8

/* What waits for its reply: one run of a RESULTS, one nominal time of a FIRE, or a LEDGER
 * request. */
struct unanswered {
    struct list link;
    enum event_type type;
    uint64_t peer, route, number; /* of the RESULTS, or of the request */
    uint64_t id, nominal_ms;
    uint32_t run, at, count;
    uint8_t mode;
    char schedule[SCHEDULE_NAME_BYTES];
    uint64_t judged; /* the model's `judged` at the request; UINT64_MAX if the store was busy */
};

static struct unanswered *add_unanswered(struct model *m, const struct event *e, uint64_t peer)
{
    struct unanswered *u = calloc(1, sizeof *u);
    if (!u)
        model_fail("out of memory");
    *u =
        (struct unanswered){.type = e->type, .peer = peer, .route = e->route, .number = e->request};
    list_push_back(&m->unanswered, &u->link);
    return u;
}

static void free_unanswered(struct unanswered *u)
{
    list_remove(&u->link);
    free(u);
}

void model_free_requests(struct model *m)
{
    LIST_FOREACH_SAFE (it, &m->unanswered) {
        free_unanswered(CONTAINER_OF(it, struct unanswered, link));
    }
}

/* ---- events ---- */

static void record_results_and_holds(struct model *m, const struct event *e, uint64_t peer)
{
    for (uint32_t i = 0; i < e->results.jobs.count; i++) {
        struct unanswered *u = add_unanswered(m, e, peer);
        const struct detail *d = e->results.details ? &e->results.details[i] : NULL;
        u->number = e->results.number;
        u->id = job_refs_id(&e->results.jobs, i);
        u->run = job_refs_run(&e->results.jobs, i);
        model_on_result(m, u->id, u->run, peer);
        struct known_job *j = model_find_job(m, u->id);
        if (!j || !d || !d->hold || u->run <= j->hold.run)
            continue; /* only the first copy of a repeated result can set a hold */
        j->hold.run = u->run;
        j->hold.scope = d->hold;
        j->hold.asked_ms = m->now_ms;
        j->hold.ms = d->delay_ms;
    }
}

static struct known_scope *scope_of(struct known_limits *l, const struct limit_row *row)
{
    unsigned name = row->name.data[1] - (unsigned)'0', group = 0;
    if (row->scope != LIMIT_OF_GROUP)
        return row->scope == LIMIT_OF_KIND    ? &l->kinds[name]
               : row->scope == LIMIT_OF_QUEUE ? &l->queues[name]
                                              : &l->each_group[name];
    while (!slice_is(row->group, group_names[group]))
        group++;
    return &l->groups[name][group];
}

static void on_limit_set(struct model *m, const struct limit_change *change)
{
    const struct limit_row *to = &change->to;
    struct asked_change asked = {.scope = scope_of(&m->limits, to),
                                 .holds = change->parts & LIMIT_HOLD,
                                 .asked_ms = m->now_ms,
                                 .hold_ms = to->hold.until_ms,
                                 .batch = m->core->batch_last + !m->core->open};
    const struct limit *cap = change->parts & LIMIT_CONCURRENCY ? &to->limit : &asked.scope->asked;
    asked.limit = change->parts & LIMIT_RATE ? to->limit : asked.scope->asked;
    asked.limit.capped = cap->capped;
    asked.limit.concurrency = cap->concurrency;
    if (m->limits.change_count == CHANGES_MOST)
        model_fail("more than %d changes of limits are on their way", CHANGES_MOST);
    known_limits_add_change(&m->limits, &asked);
}

static void mark_jobs_hurried(struct model *m, struct slice ids)
{
    for (size_t i = 0; i < ids.len / 8; i++)
        if (model_find_job(m, slice_u64_at(ids, i)))
            model_find_job(m, slice_u64_at(ids, i))->hurried = true;
}

static void record_unanswered_fires(struct model *m, const struct event *e, uint64_t peer)
{
    for (uint32_t i = 0; i < e->fire.count; i++) {
        struct unanswered *u = add_unanswered(m, e, peer);
        size_t at = 0;
        u->at = i;
        u->count = e->fire.count;
        u->mode = e->fire.mode;
        u->nominal_ms = slice_u64_at(e->fire.nominals_ms, i);
        for (const struct schedule *s; (s = idmap_next(&m->core->schedules.by_number, &at, NULL));)
            if (s->revision == slice_u64_at(e->fire.revisions, i))
                snprintf(u->schedule, sizeof u->schedule, "%.*s", SLICE_FMT(s->name));
    }
}

static void on_ledger_request(struct model *m, const struct event *e, uint64_t peer)
{
    struct unanswered *u = add_unanswered(m, e, peer);
    snprintf(u->schedule, sizeof u->schedule, "%.*s", SLICE_FMT(e->ask.read->ledger.name));
    u->judged = core_check_idle(m->core) ? m->judged : UINT64_MAX;
}

static void on_request(struct model *m, const struct event *e, uint64_t peer)
{
    if (e->type == EV_LIMIT_SET)
        on_limit_set(m, &e->limit_set);
    else if (e->type == EV_PARKED && e->parked.action == PARKED_RUN_DELAYED)
        mark_jobs_hurried(m, e->parked.ids);
    else if (e->type == EV_FIRE)
        record_unanswered_fires(m, e, peer);
    else if (e->type == EV_ASK && e->ask.read && e->ask.read->type == OP_LEDGER)
        on_ledger_request(m, e, peer);
}

void model_before_event(struct model *m, const struct core *core, const struct event *e,
                        uint64_t peer)
{
    m->core = core;
    m->now_ms = e->now_ms;
    m->wall_ms = e->wall_ms;
    if (!core_knows_runs(core))
        m->runs_unknown_ms = m->now_ms;
    if (peer >= MODEL_PEERS)
        model_fail("there are more than %d processes", MODEL_PEERS);
    if (e->type == EV_CLIENT_HELLO)
        memcpy(m->sessions[peer], e->client_hello.session, SESSION_ID_BYTES);
    else if (e->type == EV_RESULTS)
        record_results_and_holds(m, e, peer);
    else if (e->route && client_on(core, e->route))
        on_request(m, e, peer);
}

/* ---- actions ---- */

static void on_results_acked(struct model *m, uint64_t peer, uint64_t next_number)
{
    LIST_FOREACH_SAFE (it, &m->unanswered) {
        struct unanswered *u = CONTAINER_OF(it, struct unanswered, link);
        if (u->type != EV_RESULTS || u->peer != peer || u->number >= next_number)
            continue;
        model_on_result_acked(m, u->id, u->run, peer);
        free_unanswered(u);
    }
}

static void check_fire_verdict(const struct model *m, const struct unanswered *u,
                               const struct action *a)
{
    if (a->fire.count != u->count)
        model_fail("a FIRE of %u times is answered for %u", u->count, a->fire.count);
    model_check_fire_reply(m, &(struct fire_reply){.name = u->schedule,
                                                   .nominal_ms = u->nominal_ms,
                                                   .through_ms = a->fire.through_ms[u->at],
                                                   .mode = u->mode,
                                                   .verdict = a->fire.verdicts[u->at]});
}

static void check_fire_or_ledger_reply(struct model *m, const struct action *a)
{
    LIST_FOREACH_SAFE (it, &m->unanswered) {
        struct unanswered *u = CONTAINER_OF(it, struct unanswered, link);
        if (u->type == EV_RESULTS || u->route != a->route || u->number != a->request)
            continue;
        bool last = u->at + 1 >= u->count; /* the request may have come twice */
        if (a->type == ACT_REPLY_FIRE)
            check_fire_verdict(m, u, a);
        else
            model_check_ledger_reply(m, u->schedule, a->answer.read, a->answer.read->ledger.limit,
                                     u->judged == m->judged);
        free_unanswered(u);
        if (last)
            return;
    }
}

static void check_reported_through_times(const struct model *m, const struct action *a)
{
    for (uint32_t i = 0; i < a->schedules.count; i++) {
        const struct schedule_view *v = &a->schedules.views[i];
        char name[SCHEDULE_NAME_BYTES];
        snprintf(name, sizeof name, "%.*s", SLICE_FMT(v->name));
        if (!v->deleted)
            model_check_through_ms(m, name, v->through_ms);
    }
}

void model_before_action(struct model *m, const struct action *a, uint64_t peer)
{
    switch (a->type) {
    case ACT_STORE:
        m->opened_ms[a->batch->number % MODEL_BATCHES] = m->core->open_since_ms;
        model_on_batch_sealed(m, a->batch);
        break;
    case ACT_JOBS:
        model_charge_rates_for_jobs(m, a);
        break;
    case ACT_ABANDON:
        model_on_abandon(m, a);
        break;
    case ACT_WORKER_WELCOME:
    case ACT_RESULTS_ACK:
        on_results_acked(m, peer,
                         a->type == ACT_RESULTS_ACK ? a->number + 1 : a->welcome.results_next);
        break;
    case ACT_CHECKPOINT_ACK:
        model_on_checkpoint_acked(m, a, peer);
        break;
    case ACT_SUBMIT_ACK:
        if (peer)
            model_on_submit_acked(m, m->sessions[peer], a);
        break;
    case ACT_REPLY_JOBS:
        for (uint32_t i = 0; i < a->reply.count; i++)
            model_on_job_shown(m, &a->reply.views[i]);
        break;
    case ACT_REPLY_SCHEDULES:
        check_reported_through_times(m, a);
        break;
    case ACT_REPLY_FIRE:
    case ACT_ANSWER:
        check_fire_or_ledger_reply(m, a);
        break;
    case ACT_PUBLISH:
        model_on_feed_event(m, a);
        break;
    default:
        break;
    }
}

void model_on_jobs_sent(struct model *m, const struct action *a, uint64_t peer)
{
    for (uint32_t i = 0; i < a->jobs.count; i++)
        model_on_job_sent(m, m->core, a->jobs.jobs[i], peer);
    model_on_jobs_started(m, a);
}

/* Most events are ticks and heartbeats. To save time, their effects are checked only after the next
 * event of another type, unless `recounts` is set. */
void model_check_core_after_event(struct model *m, const struct event *e, bool recounts)
{
    char why[256];
    if (recounts && !core_check(m->core, why))
        model_fail("after the event %s: %s", event_name(e->type), why);
    bool routine = e->type == EV_TICK || e->type == EV_WORKER_HEARTBEAT ||
                   e->type == EV_CLIENT_HEARTBEAT || e->type == EV_SCHEDULES;
    if (routine && !recounts)
        return;
    model_update_leases(m);
    if (!core_check_idle(m->core))
        return;
    model_schedules_compare_with_core(m, m->core);
    model_check_no_job_stuck(m);
}

/* ---- the store ---- */

void model_apply_and_check_commit(struct model *m, struct batch *const *batches, uint32_t count,
                                  struct engine *e, struct model_time time)
{
    bool writes = false;
    m->now_ms = time.now_ms;
    m->wall_ms = time.wall_ms;
    for (uint32_t i = 0; i < count; i++) {
        m->batch_opened_ms = m->opened_ms[batches[i]->number % MODEL_BATCHES];
        model_on_batch_committed(m, batches[i]);
        for (uint32_t o = 0; o < batches[i]->op_count; o++)
            writes |= op_writes(&batches[i]->ops[o]);
    }
    model_history_sync_and_check(m, e);
    if (!writes)
        return;
    model_batches_sync_and_check(m, e);
    model_flow_check_group_counts(m, e);
    model_steps_check_store(m, e);
}

void model_reset_and_verify_store(struct model *m, struct engine *e, struct model_time time)
{
    m->now_ms = time.now_ms;
    m->wall_ms = time.wall_ms;
    model_free_requests(m);
    model_on_crash(m);
    model_history_sync_and_check(m, e);
    model_verify_store(e);
}

void model_check_nothing_left(const struct model *m, struct engine *e)
{
    char why[256];
    if (!core_check_empty(m->core, why))
        model_fail("at rest: %s", why);
    model_check_no_run_waits(m);
    model_check_group_tables_empty(m, e);
}
