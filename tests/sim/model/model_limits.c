/* model_limits.c: checks concurrency limits, rates and holds. It shares no arithmetic with the
 * broker. */
#include "tests/sim/model/model_limits.h"

#include <stdio.h>

#include "proto/base/compare.h"
#include "tests/sim/model/model.h"

#define UNCAPPED (CONCURRENCY_MOST + 1)

const char *const queue_names[NAMES] = {"q0", "q1", "q2"};
const char *const kind_names[NAMES] = {"k0", "k1", "k2"};
const char *const group_names[GROUP_NAMES] = {"g0", "g1", "g2", "u0", "u1", "u2"};

static unsigned long long ull(uint64_t value)
{
    return value;
}

static void scope_init(struct known_scope *s, const char *type, const char *name, const char *group)
{
    snprintf(s->name, sizeof s->name, "%s %s%s%s", type, name, group ? "/" : "",
             group ? group : "");
    s->allowed_ms[UNCAPPED] = NOT_YET;
}

void known_limits_init(struct known_limits *l)
{
    *l = (struct known_limits){0};
    for (int i = 0; i < NAMES; i++) {
        scope_init(&l->queues[i], "queue", queue_names[i], NULL);
        scope_init(&l->kinds[i], "kind", kind_names[i], NULL);
        for (int g = 0; g < GROUP_NAMES; g++)
            scope_init(&l->groups[i][g], "group", queue_names[i], group_names[g]);
    }
}

static void for_each_scope(struct known_limits *l, void (*visit)(struct known_scope *, uint64_t),
                           uint64_t now_ms)
{
    for (int i = 0; i < NAMES; i++) {
        visit(&l->queues[i], now_ms);
        visit(&l->kinds[i], now_ms);
        visit(&l->each_group[i], now_ms);
        for (int g = 0; g < GROUP_NAMES; g++)
            visit(&l->groups[i][g], now_ms);
    }
}

/* ---- changes ---- */

static uint32_t concurrency_cap_of(const struct limit *limit)
{
    return limit->capped ? limit->concurrency : UNCAPPED;
}

/* A scope that has no rate or concurrency of its own gets that of `usual`. */
static void apply_own_or_inherited_limit(struct known_scope *s, const struct limit *usual)
{
    struct limit to = s->asked.rate_count ? s->asked : *usual;
    const struct limit *cap = s->asked.capped ? &s->asked : usual;
    to.capped = cap->capped;
    to.concurrency = cap->concurrency;
    if (to.rate_count != s->limit.rate_count || to.rate_period_ms != s->limit.rate_period_ms ||
        to.burst != s->limit.burst) {
        s->rate_since_ms = NOT_YET;
        s->start_count = 0;
    }
    s->limit = to;
    s->allowed_ms[concurrency_cap_of(&to)] = NOT_YET;
}

static void update_effective_limits(struct known_limits *l)
{
    static const struct limit none;
    for (int i = 0; i < NAMES; i++) {
        apply_own_or_inherited_limit(&l->queues[i], &none);
        apply_own_or_inherited_limit(&l->kinds[i], &none);
        for (int g = 0; g < GROUP_NAMES; g++)
            apply_own_or_inherited_limit(&l->groups[i][g], &l->each_group[i].asked);
    }
    l->unsettled = true;
}

void known_limits_add_change(struct known_limits *l, const struct asked_change *change)
{
    l->changes[l->change_count++] = *change;
    change->scope->asked = change->limit;
    if (change->holds)
        change->scope->held_since_ms = NOT_YET;
    update_effective_limits(l);
}

void known_scope_hold(struct known_scope *s, const struct asked_change *hold, uint64_t now_ms)
{
    if (hold->asked_ms + hold->hold_ms > s->held_ms) {
        s->held_ms = hold->asked_ms + hold->hold_ms;
        s->held_since_ms = NOT_YET;
    }
    s->hold_over_ms = max_u64(s->hold_over_ms, now_ms + hold->hold_ms);
    s->hold_batch = hold->batch;
}

void known_limits_commit(struct known_limits *l, uint64_t batch, uint64_t now_ms)
{
    uint32_t done = 0;
    for (; done < l->change_count && l->changes[done].batch <= batch; done++) {
        const struct asked_change *c = &l->changes[done];
        struct known_scope *s = c->scope;
        s->stored = c->limit;
        if (!c->holds)
            continue;
        s->held_ms = c->asked_ms + c->hold_ms; /* a person's hold replaces any other */
        s->hold_over_ms =
            max_u64(s->hold_batch == batch ? s->hold_over_ms : 0, now_ms + c->hold_ms);
    }
    l->change_count -= done;
    memmove(l->changes, l->changes + done, l->change_count * sizeof l->changes[0]);
}

static void timestamp_pending_scope_changes(struct known_scope *s, uint64_t now_ms)
{
    for (uint32_t cap = 0; cap <= UNCAPPED; cap++)
        if (s->allowed_ms[cap] == NOT_YET && cap != concurrency_cap_of(&s->limit))
            s->allowed_ms[cap] = now_ms;
    if (s->rate_since_ms == NOT_YET) { /* starts under the old rate may still count */
        s->rate_since_ms = now_ms;
        s->rate_free_ms = now_ms + BURST_MOST * PERIOD_MOST_MS;
    }
    if (s->held_since_ms == NOT_YET)
        s->held_since_ms = now_ms;
}

void known_limits_mark_in_force(struct known_limits *l, uint64_t now_ms)
{
    known_limits_commit(l, UINT64_MAX, now_ms); /* changes without effect are never committed */
    if (l->unsettled)
        for_each_scope(l, timestamp_pending_scope_changes, now_ms);
    l->unsettled = false;
}

static void reset_scope_after_crash(struct known_scope *s, uint64_t now_ms)
{
    s->asked = s->stored;
    s->hold_batch = 0;
    known_scope_charge_rate(s, now_ms); /* a rate has no burst saved up after a restart */
}

void known_limits_on_crash(struct known_limits *l, uint64_t now_ms)
{
    l->change_count = 0;
    for_each_scope(l, reset_scope_after_crash, now_ms);
    update_effective_limits(l);
}

/* ---- starts ---- */

void known_scope_charge_rate(struct known_scope *s, uint64_t now_ms)
{
    if (s->limit.rate_count)
        s->rate_free_ms =
            max_u64(s->rate_free_ms, now_ms + s->limit.rate_period_ms / s->limit.rate_count + 2);
}

static void check_concurrency(const struct known_scope *s, const struct start *start)
{
    for (uint32_t cap = (uint32_t)min_u64(start->running, UNCAPPED); cap <= UNCAPPED; cap++)
        if (s->allowed_ms[cap] >= start->passed_ms)
            return;
    model_fail("with job %s, %u of %s run, and its limit is %u", start->job, start->running,
               s->name, s->limit.concurrency);
}

/* In any time t there are at most burst + rate * t starts. */
static void check_rate(struct known_scope *s, const struct start *start)
{
    uint64_t count = s->limit.rate_count, period = s->limit.rate_period_ms;
    uint64_t burst = s->limit.burst ? s->limit.burst : max_u64(1, count * 100 / period);
    uint64_t from_ms = start->charged_ms;
    if (start->prefetched)
        model_fail("job %s is prefetched under the rate of %s", start->job, s->name);
    s->starts[s->start_count++ % STARTS_KEPT] = start->charged_ms;
    for (uint32_t n = 1; n <= (uint32_t)min_u64(s->start_count, STARTS_KEPT); n++) {
        from_ms = min_u64(from_ms, s->starts[(s->start_count - n) % STARTS_KEPT]);
        if (n > burst + (start->sent_ms - from_ms) * count / period)
            model_fail("with job %s, %u of %s start in %llu ms; its rate is %llu in %llu ms, "
                       "its burst %llu",
                       start->job, n, s->name, ull(start->sent_ms - from_ms), ull(count),
                       ull(period), ull(burst));
    }
}

void known_scope_check_start(struct known_scope *s, const struct start *start)
{
    check_concurrency(s, start);
    if (!start->timed)
        return;
    if (s->limit.rate_count && start->passed_ms > s->rate_since_ms)
        check_rate(s, start);
    if (start->passed_ms > s->held_since_ms && start->sent_ms < s->held_ms)
        model_fail("job %s starts, and %s is held until %llu", start->job, s->name,
                   ull(s->held_ms));
}

bool known_scope_allows_start(const struct known_scope *s, uint64_t used, uint64_t now_ms)
{
    return (!s->limit.capped || used < s->limit.concurrency) && now_ms > s->hold_over_ms &&
           (!s->limit.rate_count || now_ms >= s->rate_free_ms);
}
