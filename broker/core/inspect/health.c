/* health.c: decides whether the broker is healthy, and records what is needed for that. */
#include "broker/core/inspect/health.h"

#include <stdio.h>

#include "broker/core/inspect/inner.h"
#include "proto/base/text/text.h"

#define DISPATCH_MS 5000  /* how long a job may wait for a suitable, free worker */
#define HELD_UP_MS  1000  /* a commit that takes this long explains why jobs wait */
#define JUMP_MS     3000  /* smaller differences between the clocks are not jumps */
#define RECENT_MS   10000 /* how long a slow commit and a refused submit count */
#define JUMPED_MS   60000 /* how long a jump of the clock counts */

/* ---- the decision ---- */

/* "5s", "-1h", "1s200ms": long times have no fractions. */
static void put_duration(char *out, size_t size, int64_t ms)
{
    char text[DURATION_TEXT_BYTES];
    uint64_t most = (uint64_t)(ms < 0 ? -ms : ms);
    duration_format(most >= 10000 ? most / 1000 * 1000 : most, text);
    snprintf(out, size, " %s%s", ms < 0 ? "-" : "", text);
}

void health_judge(const struct health_inputs *s, struct health *ret)
{
    bool was_slow = s->slow_ago_ms < RECENT_MS;
    ret->is_store_stalled = s->owed_ms >= s->commit_limit_ms;
    ret->slow_commit_ms = was_slow ? s->slow_ms : 0;
    if (ret->is_store_stalled)
        ret->slow_commit_ms = s->owed_ms;
    const struct {
        const char *code;
        bool holds;
        const char *text; /* followed by */
        int64_t ms;       /* unless it is 0 */
    } rows[HEALTH_REASONS] = {
        {"dispatch_stalled", s->undispatched_ms >= DISPATCH_MS,
         "jobs are ready and workers are free, but no job has been dispatched for",
         (int64_t)s->undispatched_ms},
        {"store_stalled", ret->is_store_stalled,
         "the store is not responding: a commit has been running for", (int64_t)s->owed_ms},
        {"commit_slow", was_slow, "the store is slow: a commit took", (int64_t)s->slow_ms},
        {"disk_reserve", s->refused_ago_ms < RECENT_MS,
         "new jobs are being refused: the disk is nearly full", 0},
        {"clock_jumped", s->jump_ago_ms < JUMPED_MS, "the wall clock jumped by", s->jump_ms},
    };
    ret->count = 0;
    for (size_t i = 0; i < HEALTH_REASONS; i++) {
        if (!rows[i].holds)
            continue;
        struct health_reason *r = &ret->reasons[ret->count++];
        int used = snprintf(r->text, sizeof r->text, "%s", rows[i].text);
        r->code = rows[i].code;
        if (rows[i].ms)
            put_duration(r->text + used, sizeof r->text - (size_t)used, rows[i].ms);
    }
}

/* ---- the inputs ---- */

/* For a worker that handles every kind: whether there is a band without an open breaker. */
static bool any_open(const struct queue *q, const struct session *s)
{
    for (size_t i = 0; i < q->open.count; i++)
        if (!breakers_any_open(s,
                               CONTAINER_OF(q->open.nodes[i], const struct band, node)->lane->kind))
            return true;
    return false;
}

/* Whether a job in the queue waits only for a worker, and this one would take it. */
static bool queue_has_work(const struct core *core, const struct queue *q, const struct session *s)
{
    if (!queue_may_start_at_session(s, q))
        return false;
    if (s->all_kinds || !heap_top(&q->open))
        return any_open(q, s);
    for (uint32_t i = 0; i < s->kind_count; i++) {
        const struct lane *lane = lane_find(core, q->name, s->kinds[i]);
        for (int p = 0; lane && !breakers_any_open(s, lane->kind) && p < PRIORITY_COUNT; p++)
            if (lane->bands[p] && heap_has(&lane->bands[p]->node))
                return true;
    }
    return false;
}

static uint64_t store_owes_ms(const struct core *core)
{
    return core->in_flight_count ? core_serving_ms(core) - core->health.answered_ms : 0;
}

/* Whether nothing was handed out since the last check, although a worker with a free slot has
 * work. Jobs wait for their marks to be stored, so a slow store is not the dispatcher's fault. */
static bool is_stuck(const struct core *core)
{
    if (store_owes_ms(core) >= HELD_UP_MS)
        return false;
    if (core->health.granted != core->stats.jobs_granted || core->out >= core->options.out_max)
        return false;
    LIST_FOREACH (it, &core->hungry) {
        const struct session *s = CONTAINER_OF(it, struct session, hungry);
        for (uint32_t i = 0; s->out < s->slots && i < s->queue_count; i++)
            if (queue_has_work(core, s->queues[i].queue, s))
                return true;
    }
    return false;
}

void health_tick(struct core *core)
{
    if (!is_stuck(core))
        core->health.stuck_since_ms = 0;
    else if (!core->health.stuck_since_ms)
        core->health.stuck_since_ms = core_serving_ms(core);
    core->health.granted = core->stats.jobs_granted;
}

void health_note_clock(struct core *core, uint64_t now_ms, uint64_t wall_ms)
{
    int64_t offset = (int64_t)(wall_ms - now_ms), jump = offset - core->health.clock_offset;
    core->health.clock_offset = offset;
    if (core->booted && (jump >= JUMP_MS || jump <= -JUMP_MS)) {
        core->health.jump_ms = jump;
        core->health.jumped_ms = now_ms;
    }
}

void health_note_commit(struct core *core, const struct batch *b, bool wrote)
{
    core->health.answered_ms = core_serving_ms(core);
    if (b->commit_us / 1000 >= HELD_UP_MS)
        core->health.stuck_since_ms = 0;
    if (b->refuse)
        core->health.refused_ms = core->now_ms;
    if (wrote && b->commit_us / 1000 >= core->options.commit_limit_ms) {
        core->health.slow_ms = b->commit_us / 1000;
        core->health.slow_at_ms = core->now_ms;
    }
}

uint64_t store_stalls_at(const struct core *core)
{
    if (core->in_flight_count == 0)
        return UINT64_MAX;
    return core->health.answered_ms + core->options.commit_limit_ms + core->skipped_ms;
}

bool store_stalled(const struct core *core)
{
    return core->now_ms >= store_stalls_at(core);
}

static uint64_t ago(const struct core *core, uint64_t then_ms)
{
    return then_ms ? core->now_ms - then_ms : UINT64_MAX;
}

void core_get_health(const struct core *core, struct health *ret)
{
    bool stuck = core->health.stuck_since_ms && is_stuck(core);
    const struct health_inputs inputs = {
        .undispatched_ms = stuck ? core_serving_ms(core) - core->health.stuck_since_ms : 0,
        .commit_limit_ms = core->options.commit_limit_ms,
        .owed_ms = store_owes_ms(core),
        .slow_ms = core->health.slow_ms,
        .slow_ago_ms = ago(core, core->health.slow_at_ms),
        .refused_ago_ms = ago(core, core->health.refused_ms),
        .jump_ms = core->health.jump_ms,
        .jump_ago_ms = ago(core, core->health.jumped_ms),
    };
    health_judge(&inputs, ret);
}
