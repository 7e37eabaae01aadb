/* model_events.c: gives the core's events and actions, and the store's transactions, to the parts
 * of the model. It keeps what only a request says until its answer comes. */
#include <stdio.h>
#include <stdlib.h>

#include "broker/core/state.h"
#include "tests/core/check.h"
#include "tests/sim/model/model_batches.h"
#include "tests/sim/model/model_flow.h"
#include "tests/sim/model/model_schedules.h"
#include "tests/sim/model/model_steps.h"

#define SCHEDULE_NAME_BYTES 8

/* A run in a RESULTS, a time in a FIRE, or a LEDGER. */
struct unanswered {
    struct list link;
    enum event_type type;
    uint64_t peer, route, number; /* of the RESULTS, or of the request */
    uint64_t id, nominal_ms;
    uint32_t run, at, count;
    uint8_t mode;
    char schedule[SCHEDULE_NAME_BYTES];
    uint64_t judged; /* how much had been then, if nothing was on its way */
};

static struct unanswered *note(struct model *m, const struct event *e, uint64_t peer)
{
    struct unanswered *u = calloc(1, sizeof *u);
    if (!u)
        model_broken("out of memory");
    *u =
        (struct unanswered){.type = e->type, .peer = peer, .route = e->route, .number = e->request};
    list_push_back(&m->unanswered, &u->link);
    return u;
}

static void forget(struct unanswered *u)
{
    list_remove(&u->link);
    free(u);
}

void model_forget_requests(struct model *m)
{
    LIST_FOREACH_SAFE (it, &m->unanswered) {
        forget(CONTAINER_OF(it, struct unanswered, link));
    }
}

/* ---- events ---- */

static void hear_results(struct model *m, const struct event *e, uint64_t peer)
{
    for (uint32_t i = 0; i < e->results.jobs.count; i++) {
        struct unanswered *u = note(m, e, peer);
        const struct detail *d = e->results.details ? &e->results.details[i] : NULL;
        u->number = e->results.number;
        u->id = job_refs_id(&e->results.jobs, i);
        u->run = job_refs_run(&e->results.jobs, i);
        model_reported(m, u->id, u->run, peer);
        struct known_job *j = model_job(m, u->id);
        if (!j || !d || !d->hold || u->run <= j->hold.run)
            continue; /* of all the copies of a result, the first may count */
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

static void hear_limit(struct model *m, const struct limit_change *change)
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
        model_broken("more than %d changes of limits are on their way", CHANGES_MOST);
    known_limits_ask(&m->limits, &asked);
}

static void hear_hurry(struct model *m, struct slice ids)
{
    for (size_t i = 0; i < ids.len / 8; i++)
        if (model_job(m, slice_u64_at(ids, i)))
            model_job(m, slice_u64_at(ids, i))->hurried = true;
}

static void hear_fire(struct model *m, const struct event *e, uint64_t peer)
{
    for (uint32_t i = 0; i < e->fire.count; i++) {
        struct unanswered *u = note(m, e, peer);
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

static void hear_ledger(struct model *m, const struct event *e, uint64_t peer)
{
    struct unanswered *u = note(m, e, peer);
    snprintf(u->schedule, sizeof u->schedule, "%.*s", SLICE_FMT(e->ask.read->ledger.name));
    u->judged = core_check_idle(m->core) ? m->judged : UINT64_MAX;
}

static void hear_request(struct model *m, const struct event *e, uint64_t peer)
{
    if (e->type == EV_LIMIT_SET)
        hear_limit(m, &e->limit_set);
    else if (e->type == EV_PARKED && e->parked.action == PARKED_RUN_DELAYED)
        hear_hurry(m, e->parked.ids);
    else if (e->type == EV_FIRE)
        hear_fire(m, e, peer);
    else if (e->type == EV_ASK && e->ask.read && e->ask.read->type == OP_LEDGER)
        hear_ledger(m, e, peer);
}

void model_event(struct model *m, const struct core *core, const struct event *e, uint64_t peer)
{
    m->core = core;
    m->now_ms = e->now_ms;
    m->wall_ms = e->wall_ms;
    if (peer >= MODEL_PEERS)
        model_broken("there are more than %d processes", MODEL_PEERS);
    if (e->type == EV_CLIENT_HELLO)
        memcpy(m->sessions[peer], e->client_hello.session, SESSION_ID_BYTES);
    else if (e->type == EV_RESULTS)
        hear_results(m, e, peer);
    else if (e->route && client_on(core, e->route))
        hear_request(m, e, peer);
}

/* ---- actions ---- */

static void results_acked(struct model *m, uint64_t peer, uint64_t below)
{
    LIST_FOREACH_SAFE (it, &m->unanswered) {
        struct unanswered *u = CONTAINER_OF(it, struct unanswered, link);
        if (u->type != EV_RESULTS || u->peer != peer || u->number >= below)
            continue;
        model_results_acked(m, u->id, u->run, peer);
        forget(u);
    }
}

static void judge_verdict(const struct model *m, const struct unanswered *u, const struct action *a)
{
    if (a->fire.count != u->count)
        model_broken("a FIRE of %u times is answered for %u", u->count, a->fire.count);
    model_fire_told(m, &(struct fire_told){.name = u->schedule,
                                           .nominal_ms = u->nominal_ms,
                                           .through_ms = a->fire.through_ms[u->at],
                                           .mode = u->mode,
                                           .verdict = a->fire.verdicts[u->at]});
}

static void answered(struct model *m, const struct action *a)
{
    LIST_FOREACH_SAFE (it, &m->unanswered) {
        struct unanswered *u = CONTAINER_OF(it, struct unanswered, link);
        if (u->type == EV_RESULTS || u->route != a->route || u->number != a->request)
            continue;
        bool last = u->at + 1 >= u->count; /* the request may have come twice */
        if (a->type == ACT_REPLY_FIRE)
            judge_verdict(m, u, a);
        else
            model_ledger_told(m, u->schedule, a->answer.read, a->answer.read->ledger.limit,
                              u->judged == m->judged);
        forget(u);
        if (last)
            return;
    }
}

static void schedules_shown(const struct model *m, const struct action *a)
{
    for (uint32_t i = 0; i < a->schedules.count; i++) {
        const struct schedule_view *v = &a->schedules.views[i];
        char name[SCHEDULE_NAME_BYTES];
        snprintf(name, sizeof name, "%.*s", SLICE_FMT(v->name));
        if (!v->deleted)
            model_through_told(m, name, v->through_ms);
    }
}

void model_action(struct model *m, const struct action *a, uint64_t peer)
{
    switch (a->type) {
    case ACT_STORE:
        m->opened_ms[a->batch->number % MODEL_BATCHES] = m->core->open_since_ms;
        model_sealed(m, a->batch);
        break;
    case ACT_JOBS:
        model_offered(m, a);
        break;
    case ACT_ABANDON:
        model_abandoned(m, a);
        break;
    case ACT_WORKER_WELCOME:
    case ACT_RESULTS_ACK:
        results_acked(m, peer,
                      a->type == ACT_RESULTS_ACK ? a->number + 1 : a->welcome.results_next);
        break;
    case ACT_CHECKPOINT_ACK:
        model_checkpoint_acked(m, a, peer);
        break;
    case ACT_SUBMIT_ACK:
        if (peer)
            model_submit_acked(m, m->sessions[peer], a);
        break;
    case ACT_REPLY_JOBS:
        for (uint32_t i = 0; i < a->reply.count; i++)
            model_viewed(m, &a->reply.views[i]);
        break;
    case ACT_REPLY_SCHEDULES:
        schedules_shown(m, a);
        break;
    case ACT_REPLY_FIRE:
    case ACT_ANSWER:
        answered(m, a);
        break;
    case ACT_PUBLISH:
        model_published(m, a);
        break;
    default:
        break;
    }
}

void model_jobs_sent(struct model *m, const struct action *a, uint64_t peer)
{
    for (uint32_t i = 0; i < a->jobs.count; i++)
        model_granted(m, m->core, a->jobs.jobs[i], peer);
    model_started(m, a);
}

/* Most events are ticks and heartbeats. What they change is looked at after the next. */
void model_after_event(struct model *m, const struct event *e, bool recounts)
{
    char why[256];
    if (recounts && !core_check(m->core, why))
        model_broken("after the event %s: %s", event_name(e->type), why);
    bool routine = e->type == EV_TICK || e->type == EV_WORKER_HEARTBEAT ||
                   e->type == EV_CLIENT_HEARTBEAT || e->type == EV_SCHEDULES;
    if (routine && !recounts)
        return;
    model_leases(m);
    if (!core_check_idle(m->core))
        return;
    model_schedules_agree(m, m->core);
    model_idle(m);
}

/* ---- the store ---- */

void model_transaction(struct model *m, struct batch *const *batches, uint32_t count,
                       struct engine *e, struct model_time time)
{
    bool writes = false;
    m->now_ms = time.now_ms;
    m->wall_ms = time.wall_ms;
    for (uint32_t i = 0; i < count; i++) {
        m->batch_opened_ms = m->opened_ms[batches[i]->number % MODEL_BATCHES];
        model_committed(m, batches[i]);
        for (uint32_t o = 0; o < batches[i]->op_count; o++)
            writes |= op_writes(&batches[i]->ops[o]);
    }
    if (!writes)
        return;
    model_batches_recount(m, e);
    model_flow_recount(m, e);
    model_steps_recount(m, e);
}

void model_restarted(struct model *m, struct engine *e, struct model_time time)
{
    m->now_ms = time.now_ms;
    model_forget_requests(m);
    model_crashed(m);
    model_flow_verify(e);
}

void model_left_nothing(const struct model *m, struct engine *e)
{
    char why[256];
    if (!core_check_empty(m->core, why))
        model_broken("at rest: %s", why);
    model_schedules_at_rest(m);
    model_flow_at_rest(m, e);
}
