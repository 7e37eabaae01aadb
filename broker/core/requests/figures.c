/* figures.c: the figures in QUEUES, STATS and SNAPSHOT: the store's counters, running jobs, rates,
 * latencies, and how long the oldest job has been ready. */
#include "broker/core/requests/inner.h"

#define LANES_AT_ONCE 10000 /* backlogs examined by one question; the next one continues */
#define ROWS_AT_ONCE  20000 /* rows that it may read in addition to the first of each */
#define ROWS_OF_LANE  256
#define REFILL_MS     50 /* see binds() */

/* ---- the oldest job that is not in memory ---- */

/* Whether the band has rows in the store but no waiting job in memory. */
static bool band_asleep(const struct lane *lane, uint8_t priority)
{
    const struct band *band = lane->bands[priority];
    return band ? band->resident == 0 && !band->complete : (lane->stored & 1u << priority) != 0;
}

/* Bits of the priorities that have blocked jobs which wait only for a worker. */
static uint16_t turns_of(const struct lane *lane)
{
    unsigned turns = 0;
    for (uint8_t p = 0; p < PRIORITY_COUNT; p++)
        turns |= lane->bands[p] && lane->bands[p]->turns ? 1u << p : 0;
    return (uint16_t)turns;
}

/* Fills in the question about a lane; returns false if there is none. */
static bool fill_oldest(const struct lane *lane, struct oldest_lane *ret, uint32_t *rows_left)
{
    bool any = false;
    for (uint8_t p = 0; p < PRIORITY_COUNT; p++) {
        bool asleep = band_asleep(lane, p);
        ret->after[p] = !asleep ? UINT64_MAX : lane->bands[p] ? lane->bands[p]->edge : 0;
        any = any || asleep;
    }
    /* The first rows may belong to running jobs, so read one more than there are. */
    uint64_t wanted = lane->queue->out < ROWS_OF_LANE ? lane->queue->out : ROWS_OF_LANE - 1;
    if (wanted > *rows_left)
        wanted = 0;
    if (any)
        *rows_left -= (uint32_t)wanted;
    ret->lane = lane->number;
    ret->max_rows = (uint32_t)wanted + 1;
    ret->turns = turns_of(lane);
    return any || ret->turns;
}

static void ask_oldest(struct core *core)
{
    uint32_t cap = core->lane_count < LANES_AT_ONCE ? core->lane_count : LANES_AT_ONCE;
    uint32_t rows_left = ROWS_AT_ONCE, count = 0;
    struct oldest_lane *lanes = batch_alloc(core_batch(core), (cap + 1) * sizeof *lanes);
    if (!lanes) {
        core_fail(core, "out of memory for a request");
        return;
    }
    for (uint32_t seen = 0; seen < core->lane_cap && count < cap; seen++) {
        core->oldest_from = core->oldest_from + 1 < core->lane_cap ? core->oldest_from + 1 : 0;
        struct lane *lane = core->lanes[core->oldest_from];
        if (lane)
            count += fill_oldest(lane, &lanes[count], &rows_left);
    }
    if (count == 0)
        return;
    struct op *op = core_op(core, OP_OLDEST);
    op->oldest.lanes = lanes;
    op->oldest.count = count;
}

/* A row in the store may belong to a job that is running or just ending. */
static bool still_waits(const struct core *core, uint64_t id)
{
    const struct job *job = job_find(core, id);
    return !job || job->head.state == JOB_READY;
}

void on_stored_oldest(struct core *core, struct op *op)
{
    for (uint32_t i = 0; i < op->oldest.count; i++) {
        const struct oldest_lane *from = &op->oldest.lanes[i];
        struct lane *lane = lane_at(core, from->lane);
        if (!lane)
            continue;
        lane->oldest_ms = 0;
        lane->turn_ms = from->turn_ms;
        for (uint32_t r = 0; r < from->row_count; r++) {
            const struct oldest_row *row = &from->rows[r];
            bool older = lane->oldest_ms == 0 || row->due_ms < lane->oldest_ms;
            if (older && still_waits(core, row->id))
                lane->oldest_ms = row->due_ms;
        }
    }
}

static uint64_t oldest_of_lane(const struct core *core, const struct lane *lane)
{
    uint64_t oldest = UINT64_MAX;
    LIST_FOREACH (it, &core->apart) {
        const struct job_head *head = &CONTAINER_OF(it, const struct job, link)->head;
        if (head->lane == lane->number && head->due_ms < oldest)
            oldest = head->due_ms;
    }
    for (uint8_t p = 0; p < PRIORITY_COUNT; p++) {
        const struct band *band = lane->bands[p];
        const struct job *head = band ? band_head(band) : NULL;
        uint64_t since = head ? head->head.due_ms : band_asleep(lane, p) ? lane->oldest_ms : 0;
        if (since > 0 && since < oldest)
            oldest = since;
    }
    return oldest;
}

/* A limit that binds is open for a moment after each end of a job, until the next one starts. */
static bool binds(const struct core *core, const struct limiter *l)
{
    return l && (l->closed || core_smooth_ms(core) < l->opened_ms + REFILL_MS);
}

static uint64_t age_ms(const struct core *core, uint64_t since_ms)
{
    return since_ms == UINT64_MAX ? 0 : core->wall_ms > since_ms ? core->wall_ms - since_ms : 1;
}

static void fill_ages(struct core *core, const struct queue *q, struct queue_view *view)
{
    uint64_t ready = UINT64_MAX, waiting = UINT64_MAX;
    bool held = q->paused || binds(core, q->limiter);
    LIST_FOREACH (it, &q->lanes) {
        const struct lane *lane = CONTAINER_OF(it, const struct lane, link);
        uint64_t since = view->info.counters.ready ? oldest_of_lane(core, lane) : UINT64_MAX;
        ready = since < ready ? since : ready;
        if (lane->turn_ms && lane->turn_ms < since && turns_of(lane))
            since = lane->turn_ms;
        if (since == UINT64_MAX || held || binds(core, lane->limiter))
            continue;
        waiting = since < waiting ? since : waiting;
        if (view->waiting)
            view->waiting[view->waiting_count++] =
                (struct waiting_kind){.kind = core_copy(core, 0, lane->kind),
                                      .oldest_ms = age_ms(core, since),
                                      .no_worker = lane_starters(lane) == 0};
    }
    view->oldest_ready_ms = age_ms(core, ready);
    view->oldest_waiting_ms = age_ms(core, waiting);
}

/* ---- answering ---- */

static struct request *ask_queues(struct core *core, const struct event *e)
{
    if (!request_require_session(core, e))
        return NULL;
    ask_oldest(core);
    struct request *r = request_new(core, e);
    if (!r)
        return NULL;
    r->metrics = e->type == EV_QUEUES && e->queues.metrics;
    core_op(core, OP_QUEUES)->owner = r;
    core->open_asks = true;
    core_add_read_cost(core, core->queues.count + core->lane_count);
    return r;
}

void core_on_queues(struct core *core, const struct event *e)
{
    ask_queues(core, e);
}

/* While the store hangs, this is answered without the figures that only the store knows. */
void core_on_stats(struct core *core, const struct event *e)
{
    if (store_stalled(core)) {
        if (request_require_session(core, e))
            core_emit(core, ACT_REPLY_STATS, e->route, e->request)->reply.whole =
                access_is_whole(e->access);
        return;
    }
    struct request *r = ask_queues(core, e);
    if (r)
        list_push_back(&core->stats_asked, &r->asked);
}

void figures_tick(struct core *core)
{
    while (!list_empty(&core->stats_asked) && store_stalled(core)) {
        struct request *r = CONTAINER_OF(core->stats_asked.next, struct request, asked);
        list_remove(&r->asked);
        core_emit(core, ACT_REPLY_STATS, r->route, r->request)->reply.whole = r->whole;
    }
}

uint64_t figures_deadline(const struct core *core)
{
    return list_empty(&core->stats_asked) ? UINT64_MAX : store_stalls_at(core);
}

void core_on_snapshot(struct core *core, const struct event *e)
{
    ask_queues(core, e);
}

void core_on_workers(struct core *core, const struct event *e)
{
    if (request_require_session(core, e))
        core_emit(core, ACT_REPLY_WORKERS, e->route, e->request);
}

static void fill_queue(struct core *core, struct queue_view *view, const struct queue_info *info,
                       bool metrics)
{
    const struct queue *q = queue_find(core, info->name);
    view->info = *info;
    if (!q)
        return;
    view->info.paused = q->paused;
    uint64_t running = 0, ready = info->counters.ready;
    size_t lanes = 1;
    LIST_FOREACH (it, &q->lanes) {
        running += lane_running(CONTAINER_OF(it, const struct lane, link));
        lanes++;
    }
    view->running = running;
    meter_read(core, q, &view->figures);
    view->info.counters.ready = ready > running ? ready - running : 0;
    uint32_t max_waiting = q->limiter ? q->limiter->row.limit.max_waiting : 0;
    view->full = max_waiting && queue_waiting(&view->info.counters) >= max_waiting;
    view->holds = q->holds;
    view->waiting = metrics ? core_memory(core, 0, lanes * sizeof *view->waiting) : NULL;
    fill_ages(core, q, view);
}

/* Copies them, because the queue may be gone before the answer is written. All 0 if nothing has
 * happened. */
static void fill_spans(struct core *core, struct queue_view *view)
{
    const struct queue *q = queue_find(core, view->info.name);
    struct spans *copy = core_memory(core, 0, sizeof *copy);
    if (copy && q && q->spans)
        *copy = *q->spans;
    view->spans = copy;
}

/* STATS may have been answered without the store. */
static bool is_answered(struct request *r)
{
    bool answered = r->type == EV_STATS && list_empty(&r->asked);
    if (r->type == EV_STATS)
        list_remove(&r->asked);
    return answered;
}

void on_stored_queues(struct core *core, struct op *op)
{
    static const uint8_t answers[EV_COUNT] = {[EV_QUEUES] = ACT_REPLY_QUEUES,
                                              [EV_STATS] = ACT_REPLY_STATS,
                                              [EV_SNAPSHOT] = ACT_REPLY_SNAPSHOT};
    struct request *r = op->owner;
    uint32_t count = op->queues.count;
    struct queue_view *views =
        is_answered(r) ? NULL : core_memory(core, 0, (count ? count : 1) * sizeof *views);
    if (views) {
        uint32_t told = 0;
        for (uint32_t i = 0; i < count; i++) {
            if (!request_may_access(core, r, op->queues.infos[i].name))
                continue;
            fill_queue(core, &views[told], &op->queues.infos[i], r->metrics);
            if (r->metrics)
                fill_spans(core, &views[told]);
            told++;
        }
        struct action *a = core_emit(core, answers[r->type], r->route, r->request);
        a->reply.queues = views;
        a->reply.count = told;
        a->reply.whole = r->whole;
    }
}
