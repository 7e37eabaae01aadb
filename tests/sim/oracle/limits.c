/* limits.c: checks credit, concurrency, rates, holds and pauses. A setting is certain only once the
 * last request that changed it has been answered. Rates and holds of groups apply when a job
 * becomes ready, which cannot be seen from outside. */
#include "tests/sim/oracle/inner.h"

#define UNSURE UINT64_MAX

enum part { CONCURRENCY, RATE, HOLD, PAUSE, PART_COUNT };

struct scope { /* a queue, a kind, a group, or each group of a queue */
    struct setting {
        /* 0: not set. Otherwise, by part: the concurrency + 1, the starts in a period, the end of
         * the hold, or 1 for a pause. */
        uint64_t value;
        uint64_t since_ms, request;
    } parts[PART_COUNT];
    uint64_t period_ms;
    uint64_t burst; /* the largest that was ever asked for */
    uint64_t debt;  /* when the starts so far are paid for, in ms times the rate's count */
};

/* These keys cannot collide with a group's name, which has no space. */
#define OF_QUEUE      slice_str(" queue")
#define OF_KIND       slice_str(" kind")
#define OF_EACH_GROUP slice_str(" each group")

static struct scope *find_or_add_scope(struct oracle *o, struct slice name, struct slice group)
{
    return find_or_add_entry(o, &o->scopes, name, group, sizeof(struct scope));
}

/* ---- changes ---- */

/* Returns the key by which the request's reply will be found, or 0 if the request is a repeat and
 * two replies would have that key. */
static uint64_t register_limit_request(struct oracle *o, uint64_t connection, const struct msg *m,
                                       struct scope *s)
{
    uint64_t request = connection << 32 | m->request;
    bool repeated = idmap_get(&o->requests, request);
    assert_allocated(o, idmap_put(&o->requests, request, s) == 0);
    return repeated ? 0 : request;
}

void on_limit_set(struct oracle *o, uint64_t connection, const struct msg *m)
{
    const struct msg_limit_set *l = &m->limit_set;
    struct slice group = l->group_key.len ? l->group_key : l->each_group ? OF_EACH_GROUP : OF_QUEUE;
    struct scope *s = l->kind.len ? find_or_add_scope(o, l->kind, OF_KIND)
                                  : find_or_add_scope(o, l->queue, group);
    uint64_t request = register_limit_request(o, connection, m, s), named = l->has | l->unset;
    bool capped = l->has & MSG_BIT(limit_set, concurrency);
    if (named & MSG_BIT(limit_set, concurrency))
        s->parts[CONCURRENCY] = (struct setting){capped ? l->concurrency + 1 : 0, UNSURE, request};
    if (named & MSG_BIT(limit_set, hold_ms))
        s->parts[HOLD] = (struct setting){now_ms(o) + l->hold_ms, UNSURE, request};
    if (named & (MSG_BIT(limit_set, rate_count) | MSG_BIT(limit_set, rate_period_ms))) {
        s->parts[RATE] = (struct setting){l->rate_count, UNSURE, request};
        s->period_ms = l->rate_period_ms;
    }
    s->burst = l->burst > s->burst ? l->burst : s->burst;
    s->debt = 0;
}

void on_pause(struct oracle *o, uint64_t connection, const struct msg *m)
{
    struct scope *s = find_or_add_scope(o, m->pause.queue, OF_QUEUE);
    s->parts[PAUSE] =
        (struct setting){m->pause.paused, UNSURE, register_limit_request(o, connection, m, s)};
}

void on_limit_reply(struct oracle *o, uint64_t connection, const struct msg *m)
{
    uint64_t request = connection << 32 | m->request;
    struct scope *s = idmap_remove(&o->requests, request);
    for (int p = 0; s && !m->reply.code.len && p < PART_COUNT; p++)
        if (s->parts[p].request == request)
            s->parts[p].since_ms = now_ms(o);
}

/* ---- starts ---- */

/* Returns the setting's value if it was certainly in force before `ms`, otherwise 0. */
static uint64_t value_in_force(const struct setting *s, uint64_t ms)
{
    return s->since_ms < ms ? s->value : 0;
}

static void check_concurrency(const struct oracle *o, const struct seen_job *j, const char *scope,
                              uint64_t setting, uint64_t running)
{
    if (setting && running >= setting)
        fail_promise(o, PROMISE_LIMITS, j->id, "makes %" PRIu64 " in its %s, which allows %" PRIu64,
                     running, scope, setting - 1);
}

/* In any time t there are at most burst + rate * t starts. */
static void charge_and_check_rate(const struct oracle *o, const struct seen_job *j,
                                  const char *scope, struct scope *s)
{
    uint64_t count = value_in_force(&s->parts[RATE], now_ms(o)), now = now_ms(o) * count;
    if (!count)
        return;
    uint64_t usual = count * 100 / s->period_ms, burst = s->burst > usual ? s->burst : usual;
    s->debt = (s->debt > now ? s->debt : now) + s->period_ms;
    if (s->debt - now > (burst ? burst : 1) * s->period_ms)
        fail_promise(o, PROMISE_LIMITS, j->id,
                     "starts beyond its %s's rate of %" PRIu64 " in %" PRIu64 " ms", scope, count,
                     s->period_ms);
}

static void check_start_in_scope(const struct oracle *o, const struct seen_job *j,
                                 const char *scope, struct scope *s, uint64_t running)
{
    check_concurrency(o, j, scope, value_in_force(&s->parts[CONCURRENCY], now_ms(o)), running);
    if (value_in_force(&s->parts[PAUSE], now_ms(o)))
        fail_promise(o, PROMISE_LIMITS, j->id, "starts while its queue is paused");
    if (o->clock_set)
        return;
    if (now_ms(o) < value_in_force(&s->parts[HOLD], now_ms(o)))
        fail_promise(o, PROMISE_LIMITS, j->id, "starts while its %s is held", scope);
    charge_and_check_rate(o, j, scope, s);
}

/* A job that was ready before the limit changed may still start. */
static void check_group_concurrency(struct oracle *o, const struct seen_job *j, uint64_t running)
{
    const struct setting *s = &find_or_add_scope(o, j->queue, j->group)->parts[CONCURRENCY];
    uint64_t since_ms = j->origin->arrived_ms;
    if (s->since_ms < since_ms && !s->value)
        s = &find_or_add_scope(o, j->queue, OF_EACH_GROUP)->parts[CONCURRENCY];
    check_concurrency(o, j, "group", value_in_force(s, since_ms), running);
}

void check_limits(struct oracle *o, const struct start *start)
{
    const struct seen_job *j = start->job;
    uint64_t at_worker = 0, in_queue = 0, of_kind = 0, in_group = 0;
    LIST_FOREACH (it, &o->out) {
        const struct seen_job *other = CONTAINER_OF(it, const struct seen_job, link);
        if (!is_running(o, other))
            continue;
        at_worker += other->run->holder == start->worker;
        in_queue += slice_eq(other->queue, j->queue);
        of_kind += slice_eq(other->kind, j->kind);
        in_group += slice_eq(other->queue, j->queue) && slice_eq(other->group, j->group);
    }
    check_concurrency(o, j, "worker", start->worker->credit + 1, at_worker);
    check_start_in_scope(o, j, "queue", find_or_add_scope(o, j->queue, OF_QUEUE), in_queue);
    check_start_in_scope(o, j, "kind", find_or_add_scope(o, j->kind, OF_KIND), of_kind);
    if (j->group.len && j->origin)
        check_group_concurrency(o, j, in_group);
}
