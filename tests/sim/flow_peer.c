/* flow_peer.c: what peers do with limits, groups and unique jobs, as far as the seed's mix says. */
#include <stdio.h>

#include "broker/core/state.h"
#include "tests/sim/model/model_flow.h"
#include "tests/sim/peers.h"

#define HOLD_MOST_MS 4000

/* ---- submits ---- */

/* The options apply to a whole SUBMIT, so its jobs have one unique key. */
static void choose_unique(struct world *w, struct submission *s)
{
    unsigned unique = (unsigned)rng_below(&w->rng, NAMES);
    bool own_group = !mixes(w, MIX_GROUPS) || chance(w, 70);
    s->spec.unique_until = unique == UNIQUE_ENDED;
    if (unique == UNIQUE_DEBOUNCED) {
        s->spec.debounce_ms = DEBOUNCE_MS;
        s->spec.debounce_max_ms = DEBOUNCE_MAX_MS;
        s->delay_ms = s->at_ms = 0;
    }
    s->count = 1 + s->count / JOBS_MOST;
    for (uint32_t i = 0; i < s->count; i++) {
        s->uniques[i] = group_names[NAMES + unique];
        s->groups[i] = own_group ? NULL : group_names[rng_below(&w->rng, NAMES)];
        if (s->keys[i][0]) /* a new one, so that any duplicate is a merge */
            memcpy(s->keys[i], s->args[i], sizeof s->keys[i]);
    }
}

void flow_choose_options(struct world *w, struct submission *s)
{
    if (mixes(w, MIX_UNIQUE) && chance(w, 50)) {
        choose_unique(w, s);
        return;
    }
    if (!mixes(w, MIX_GROUPS | MIX_ORDERED) || chance(w, 15))
        return;
    s->spec.ordered = mixes(w, MIX_ORDERED) && (!mixes(w, MIX_GROUPS) || chance(w, 30));
    s->spec.skip_parked = s->spec.ordered && chance(w, 50);
    for (uint32_t i = 0; i < s->count; i++) {
        /* Mostly, ordered jobs keep to themselves. */
        unsigned group = (unsigned)rng_below(&w->rng, NAMES);
        if (mixes(w, MIX_GROUPS) && mixes(w, MIX_ORDERED) && chance(w, 80))
            group = s->spec.ordered ? 0 : 1 + group % (NAMES - 1);
        s->groups[i] = s->spec.ordered || chance(w, 95) ? group_names[group] : NULL;
    }
}

/* ---- limits ---- */

static struct known_scope *scope_of(struct known_limits *l, uint8_t scope, unsigned name,
                                    unsigned group)
{
    if (scope == LIMIT_OF_KIND)
        return &l->kinds[name];
    if (scope == LIMIT_OF_QUEUE)
        return &l->queues[name];
    return scope == LIMIT_OF_EACH_GROUP ? &l->each_group[name] : &l->groups[name][group];
}

static struct limit some_limit(struct world *w)
{
    struct limit l = {.capped = chance(w, 80)};
    if (l.capped)
        l.concurrency = chance(w, 10) ? 0 : 1 + (uint32_t)rng_below(&w->rng, CONCURRENCY_MOST);
    if (chance(w, 70)) {
        l.rate_count = chance(w, 20) ? 30 : 1 + (uint32_t)rng_below(&w->rng, 7);
        l.rate_period_ms = chance(w, 50) ? PERIOD_MOST_MS : PERIOD_MOST_MS / 2;
        l.burst = (uint32_t)rng_below(&w->rng, BURST_MOST + 1);
    }
    return l;
}

static void send_change(struct world *w, struct client_peer *c, struct limit_change *change,
                        unsigned name, unsigned group)
{
    struct known_limits *l = &w->model.limits;
    struct limit_row *to = &change->to;
    struct asked_change asked = {.scope = scope_of(l, to->scope, name, group),
                                 .holds = change->parts & LIMIT_HOLD,
                                 .asked_ms = w->h.now_ms,
                                 .hold_ms = to->hold.until_ms};
    if (!client_on(w->h.core, c->route) || l->change_count == CHANGES_MOST)
        return;
    to->name = slice_str(to->scope == LIMIT_OF_KIND ? kind_names[name] : queue_names[name]);
    to->group = slice_str(to->scope == LIMIT_OF_GROUP ? group_names[group] : NULL);
    asked.limit = change->parts & LIMIT_RATE ? to->limit : asked.scope->asked;
    const struct limit *cap = change->parts & LIMIT_CONCURRENCY ? &to->limit : &asked.scope->asked;
    asked.limit.capped = cap->capped;
    asked.limit.concurrency = cap->concurrency;
    asked.batch = w->h.core->batch_last + !w->h.core->open;
    if (w->verbose)
        printf("%8llu limit %u of %s %s: parts %u, concurrency %d, %u in %llu ms, burst %u, hold "
               "%llu ms\n",
               (unsigned long long)w->h.now_ms, to->scope, (const char *)to->name.data,
               group_names[group], change->parts, cap->capped ? (int)cap->concurrency : -1,
               asked.limit.rate_count, (unsigned long long)asked.limit.rate_period_ms,
               asked.limit.burst, (unsigned long long)asked.hold_ms);
    known_limits_ask(l, &asked);
    c->pending++;
    harness_step(&w->h,
                 &(struct event){.type = EV_LIMIT_SET, .route = c->route, .limit_set = *change});
}

void flow_change_limit(struct world *w, struct client_peer *c)
{
    static const uint8_t scopes[] = {LIMIT_OF_QUEUE,      LIMIT_OF_KIND,  LIMIT_OF_EACH_GROUP,
                                     LIMIT_OF_EACH_GROUP, LIMIT_OF_GROUP, LIMIT_OF_GROUP};
    unsigned first = mixes(w, MIX_LIMITS) ? 0 : 2, end = mixes(w, MIX_GROUP_LIMITS) ? 6 : 2;
    if (first == end || !c->welcomed)
        return;
    struct limit_change change = {.to.scope = scopes[first + rng_below(&w->rng, end - first)]};
    struct limit limit = some_limit(w);
    if (mixes(w, MIX_HOLDS) && change.to.scope != LIMIT_OF_EACH_GROUP && chance(w, 25)) {
        change.parts = LIMIT_HOLD;
        change.to.hold.until_ms = chance(w, 40) ? 0 : rng_below(&w->rng, HOLD_MOST_MS);
    } else if (mixes(w, MIX_RATES) && chance(w, 60)) {
        change.parts = LIMIT_RATE | LIMIT_BURST | (chance(w, 30) ? LIMIT_CONCURRENCY : 0);
        change.to.limit = limit;
    } else {
        change.parts = LIMIT_CONCURRENCY;
        change.to.limit = (struct limit){.capped = limit.capped, .concurrency = limit.concurrency};
    }
    unsigned name = (unsigned)rng_below(&w->rng, w->names);
    unsigned groups = mixes(w, MIX_UNIQUE) ? GROUP_NAMES : NAMES;
    send_change(w, c, &change, name, (unsigned)rng_below(&w->rng, groups));
}

/* ---- coming to rest ---- */

static void lift_pauses(struct world *w, struct client_peer *c)
{
    for (unsigned i = 0; i < (LIMIT_OF_GROUP + 1) * NAMES * GROUP_NAMES; i++) {
        unsigned group = i % GROUP_NAMES, name = i / GROUP_NAMES % NAMES;
        struct limit_change change = {LIMIT_CONCURRENCY,
                                      {.scope = (uint8_t)(i / GROUP_NAMES / NAMES)}};
        const struct limit *l = &scope_of(&w->model.limits, change.to.scope, name, group)->asked;
        if (l->capped && l->concurrency == 0)
            send_change(w, c, &change, name, group);
    }
}

void flow_rest(struct world *w, struct client_peer *c)
{
    if (!c->welcomed)
        return;
    lift_pauses(w, c);
    LIST_FOREACH (it, &w->model.alive) {
        const struct known_job *j = CONTAINER_OF(it, const struct known_job, link);
        if (!model_holds_up(j) || j->state != JOB_PARKED)
            continue;
        struct message *m = message_new(EV_PARKED, c->route, 1);
        m->key = c->key;
        m->items[0].id = j->id;
        m->flag = chance(w, 50); /* delete it, or retry it */
        m->number = 1;
        c->pending++;
        list_push_back(&c->up, &m->link);
    }
}
