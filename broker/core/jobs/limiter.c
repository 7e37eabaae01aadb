/* limiter.c: keeps the limits and holds of queues and kinds. A limiter is closed while it lets no
 * job start. */
#include "broker/core/jobs/limiter.h"

#include <stdlib.h>

#include "broker/core/jobs/inner.h"
#include "proto/base/text/text.h"

struct limiter *limiter_find(const struct core *core, enum limit_scope scope, struct slice name)
{
    return strmap_get(&core->limiters.by_name[scope], name);
}

struct limit_view limiter_view(const struct core *core, const struct limiter *l)
{
    struct limit_view view = {l->row, l->used};
    view.row.hold = hold_to_unix_time(core, l->row.hold);
    return view;
}

/* ---- opening and closing ---- */

static void refresh_bands_of_kind(struct core *core, const struct limiter *l)
{
    LIST_FOREACH (it, &l->lanes) {
        const struct lane *lane = CONTAINER_OF(it, const struct lane, of_kind);
        for (int p = 0; p < PRIORITY_COUNT; p++)
            if (lane->bands[p])
                band_refresh(core, lane->bands[p]);
    }
}

static void open_or_close_limiter(struct core *core, struct limiter *l, enum waits_reason closed)
{
    bool was_open = l->closed == WAITS_NONE, is_open = closed == WAITS_NONE;
    l->closed = (uint8_t)closed;
    if (is_open && !was_open) {
        l->opened_ms = core_smooth_ms(core);
        core->dispatch_wanted = true;
    }
    if (is_open != was_open)
        refresh_bands_of_kind(core, l);
}

/* Sets when the limiter is checked again, by the clock for delays; UINT64_MAX: never. */
static void set_wake_time(struct core *core, struct limiter *l, uint64_t ms)
{
    struct heap *timed = &core->limiters.timed;
    if (ms == l->wake_ms)
        return;
    if (heap_has(&l->node))
        heap_remove(timed, &l->node);
    l->wake_ms = ms;
    if (ms != UINT64_MAX && heap_push(timed, &l->node) != 0)
        core_fail(core, "out of memory for a limit");
}

/* Opens or closes the limiter, and sets its wake time. Call this after any change of the
 * limiter. */
static void refresh_limiter(struct core *core, struct limiter *l)
{
    const struct limit *limit = &l->row.limit;
    uint64_t now = core_smooth_ms(core), until = l->row.hold.until_ms;
    uint64_t next = limit->rate_count ? rate_next_start_ms(limit, l->paid_ns, l->unsent) : 0;
    /* A limiter whose hold is over stays closed until limiters_tick() has removed the hold. */
    if (until)
        set_wake_time(core, l, until);
    else
        set_wake_time(core, l, next > now ? next : UINT64_MAX);
    open_or_close_limiter(core, l,
                          until                                            ? WAITS_HOLD
                          : limit->capped && l->used >= limit->concurrency ? WAITS_LIMIT
                          : limit->capped && !core->limiters.counted       ? WAITS_RESTART
                          : next > now                                     ? WAITS_RATE
                                                                           : WAITS_NONE);
}

/* A start that waits for a commit is charged to the rate only when the job is sent. Otherwise a
 * slow disk would release many jobs at once. */
void limiter_update_usage(struct core *core, struct limiter *l, enum limited_step step)
{
    switch (step) {
    case LIMITED_TAKES_SLOT:
        l->used++;
        break;
    case LIMITED_FREES_SLOT:
        CORE_CHECK(core, l->used > 0, "a limit has counted fewer jobs than it has");
        l->used--;
        break;
    case LIMITED_AWAITS_COMMIT:
        l->unsent++;
        break;
    case LIMITED_STARTS_AFTER_COMMIT:
    case LIMITED_WITHDRAWN:
        CORE_CHECK(core, l->unsent > 0, "a limit has counted fewer jobs than it has");
        l->unsent--;
        break;
    case LIMITED_STARTS:
        break;
    }
    if (l->row.limit.rate_count && (step == LIMITED_STARTS || step == LIMITED_STARTS_AFTER_COMMIT))
        l->paid_ns = rate_charge(&l->row.limit, l->paid_ns, core_smooth_ms(core));
    refresh_limiter(core, l);
}

/* ---- making and removing ---- */

void limiter_attach_lane(struct core *core, struct lane *lane)
{
    lane->limiter = limiter_find(core, LIMIT_OF_KIND, lane->kind);
    if (lane->limiter)
        list_push_back(&lane->limiter->lanes, &lane->of_kind);
}

static void count_jobs_at_workers(const struct core *core, struct limiter *l)
{
    LIST_FOREACH (s, &core->sessions) {
        LIST_FOREACH (it, &CONTAINER_OF(s, const struct session, link)->jobs) {
            const struct job *job = CONTAINER_OF(it, const struct job, link);
            const struct lane *lane = lane_at(core, job->head.lane);
            if (lane->limiter != l && lane->queue->limiter != l)
                continue;
            l->used++;
            if (job->unsent)
                l->unsent++;
        }
    }
}

static void limiter_free(struct limiter *l)
{
    slice_free_copy(l->row.name);
    free(l);
}

/* Creates a limiter that has no limit or hold yet. Returns NULL if the core has failed. */
static struct limiter *limiter_new(struct core *core, enum limit_scope scope, struct slice name)
{
    struct limiter *l = calloc(1, sizeof *l);
    if (l) {
        l->row = (struct limit_row){.scope = (uint8_t)scope, .name = slice_copy(name)};
        l->wake_ms = UINT64_MAX;
        list_init(&l->lanes);
    }
    if (!l || !l->row.name.data || strmap_put(&core->limiters.by_name[scope], l->row.name, l)) {
        if (l)
            limiter_free(l);
        core_fail(core, "out of memory for a limit");
        return NULL;
    }
    struct queue *q = scope == LIMIT_OF_QUEUE ? queue_find(core, name) : NULL;
    if (q)
        q->limiter = l;
    for (uint32_t i = 0; scope == LIMIT_OF_KIND && i < core->lane_cap; i++)
        if (core->lanes[i] && slice_eq(core->lanes[i]->kind, name))
            limiter_attach_lane(core, core->lanes[i]);
    count_jobs_at_workers(core, l);
    return l;
}

/* The limiter must be open, because the bands that a closed one holds back would never be
 * refreshed. */
static void detach_and_free_limiter(struct core *core, struct limiter *l)
{
    CORE_CHECK(core, !l->closed && !heap_has(&l->node), "a limit in force was to be dropped");
    struct queue *q = queue_find(core, l->row.name);
    if (q && q->limiter == l)
        q->limiter = NULL;
    LIST_FOREACH_SAFE (it, &l->lanes) {
        CONTAINER_OF(it, struct lane, of_kind)->limiter = NULL;
        list_remove(it);
    }
    strmap_remove(&core->limiters.by_name[l->row.scope], l->row.name);
    limiter_free(l);
}

/* ---- changing ---- */

static void set_limit_and_hold(struct core *core, struct limiter *l, const struct limit_row *to)
{
    if (limit_is_set(&l->row.limit))
        core->limiters.with_limits--;
    if (limit_is_set(&to->limit))
        core->limiters.with_limits++;
    l->row.limit = to->limit;
    l->row.hold = to->hold;
    if (to->limit.rate_count && l->paid_ns > rate_max_paid_ns(&to->limit, core_smooth_ms(core)))
        l->paid_ns = rate_max_paid_ns(&to->limit, core_smooth_ms(core));
    refresh_limiter(core, l);
    core->dispatch_wanted = true; /* even an open limiter may now have more room */
    if (!limit_is_set(&to->limit) && !to->hold.until_ms)
        detach_and_free_limiter(core, l);
}

static size_t count_limiters(const struct limiters *all)
{
    size_t count = 0;
    for (int scope = 0; scope < LIMIT_OF_GROUP; scope++)
        count += all->by_name[scope].count;
    return count;
}

enum ignore_reason limiter_change(struct core *core, const struct limit_change *change)
{
    struct limiter *l = limiter_find(core, change->to.scope, change->to.name);
    struct limit_row to = {.scope = change->to.scope, .name = change->to.name};
    if (l)
        to = l->row;
    bool had_limit = limit_is_set(&to.limit);
    if (!limit_apply_change(change, &to.limit, &to.hold))
        return WHY_BURST_ALONE;
    if (!had_limit && limit_is_set(&to.limit) && core->limiters.with_limits >= LIMITS_MAX)
        return WHY_LIMITS_FULL;
    /* A hold that a handler requests is never refused, since the number of lanes limits such
     * holds. */
    if (!l && to.hold.until_ms && !to.hold.by && count_limiters(&core->limiters) >= LIMITS_MAX)
        return WHY_LIMITS_FULL;
    if (!l && (limit_is_set(&to.limit) || to.hold.until_ms))
        l = limiter_new(core, to.scope, to.name);
    if (l) {
        to.name = core_keep(core, to.name);
        core_op(core, OP_LIMIT)->limit.row = to;
        core->limiters.batch = core->batch_last;
        set_limit_and_hold(core, l, &to);
    }
    return WHY_NONE;
}

/* ---- time ---- */

void limiters_tick(struct core *core)
{
    struct limiters *all = &core->limiters;
    if (!all->counted && core_knows_runs(core)) {
        all->counted = true;
        for (int scope = 0; scope < LIMIT_OF_GROUP; scope++) {
            size_t cursor = 0;
            for (struct limiter *l; (l = strmap_next(&all->by_name[scope], &cursor));)
                refresh_limiter(core, l);
        }
    }
    while (heap_top(&all->timed) && !core->failed) {
        struct limiter *l = CONTAINER_OF(heap_top(&all->timed), struct limiter, node);
        struct limit_change lift = {LIMIT_HOLD, {.scope = l->row.scope, .name = l->row.name}};
        if (l->wake_ms > core_smooth_ms(core))
            break;
        if (l->row.hold.until_ms)
            (void)limiter_change(core, &lift);
        else
            refresh_limiter(core, l);
    }
}

uint64_t limiters_deadline(const struct core *core)
{
    const struct limiters *all = &core->limiters;
    if (!all->counted && all->with_limits > 0 && core_knows_runs(core))
        return core->now_ms;
    if (!heap_top(&all->timed))
        return UINT64_MAX;
    uint64_t wake = CONTAINER_OF(heap_top(&all->timed), const struct limiter, node)->wake_ms;
    return core->now_ms + core_ms_until(core, wake);
}

/* ---- the broker's start and end ---- */

static bool wake_time_less(const struct heap_node *a, const struct heap_node *b)
{
    return CONTAINER_OF(a, const struct limiter, node)->wake_ms <
           CONTAINER_OF(b, const struct limiter, node)->wake_ms;
}

void limiters_init(struct core *core)
{
    for (int scope = 0; scope < LIMIT_OF_GROUP; scope++)
        strmap_init(&core->limiters.by_name[scope]);
    heap_init(&core->limiters.timed, wake_time_less);
}

void limiters_boot(struct core *core, const struct boot *boot)
{
    uint64_t latest = core_smooth_ms(core) + HOLD_MAX_MS; /* the clock may have been set back */
    for (uint32_t i = 0; i < boot->limit_count; i++) {
        struct limit_row row = boot->limits[i];
        struct limiter *l = limiter_new(core, row.scope, row.name);
        if (!l)
            return;
        if (row.hold.until_ms > latest)
            row.hold.until_ms = latest;
        /* The rate begins with no starts saved up, since a whole burst may have started just before
         * a crash. */
        l->paid_ns = row.limit.rate_count && row.scope != LIMIT_OF_EACH_GROUP ? UINT64_MAX : 0;
        set_limit_and_hold(core, l, &row);
    }
}

void limiters_fini(struct core *core)
{
    heap_fini(&core->limiters.timed);
    for (int scope = 0; scope < LIMIT_OF_GROUP; scope++) {
        size_t cursor = 0;
        for (struct limiter *l; (l = strmap_next(&core->limiters.by_name[scope], &cursor));)
            limiter_free(l);
        strmap_fini(&core->limiters.by_name[scope]);
    }
}
