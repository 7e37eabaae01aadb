/* kinds.c: answers QUEUES with `kinds`, and keeps the store's census going until it has counted
 * the jobs of every lane. */
#include <stdlib.h>

#include "broker/core/requests/inner.h"

#define CENSUS_PAUSE_MS 10 /* between two slices, so that the store has time for other work */

/* ---- the census ---- */

static void ask_for_census_slice(struct core *core)
{
    core->census.phase = CENSUS_AT_STORE;
    (void)core_op(core, OP_CENSUS);
}

void on_stored_census(struct core *core, struct op *op)
{
    core->census.phase = op->census.complete ? CENSUS_IDLE : CENSUS_PAUSED;
    core->census.resume_ms = core->now_ms + CENSUS_PAUSE_MS;
}

uint64_t census_deadline(const struct core *core)
{
    return core->census.phase == CENSUS_PAUSED ? core->census.resume_ms : UINT64_MAX;
}

void census_tick(struct core *core)
{
    if (core->now_ms >= census_deadline(core))
        ask_for_census_slice(core);
}

/* ---- which kinds come first ---- */

enum measure { BY_TIME, BY_RUNS, BY_FAILURES, BY_BACKLOG, BY_OTHER_JOBS, MEASURES };

struct candidate {
    struct lane *lane;
    const struct lane_counts *counts;
    double weight;
};

static void read_measures(const struct core *core, const struct candidate *c, double ret[MEASURES])
{
    struct figures figures = {0};
    if (c->lane->meter)
        rates_read(core, &c->lane->meter->rates, &figures);
    ret[BY_TIME] = figures.per_s_1m[RATE_BUSY_MS];
    ret[BY_RUNS] = figures.per_s_1m[RATE_RUNS];
    ret[BY_FAILURES] = figures.per_s_1m[RATE_FAILED];
    ret[BY_BACKLOG] = (double)(c->counts->ready + c->counts->blocked);
    ret[BY_OTHER_JOBS] = (double)(c->counts->scheduled + c->counts->parked);
}

static int heavier_first(const void *a, const void *b)
{
    const struct candidate *x = a, *y = b;
    if (x->weight != y->weight)
        return x->weight > y->weight ? -1 : 1;
    return x->lane->number < y->lane->number ? -1 : 1;
}

/* A kind's weight is the sum of its shares, so a kind that leads in any measure is near the top. */
static void sort_by_weight(const struct core *core, struct candidate *list, uint32_t count)
{
    double totals[MEASURES] = {0}, own[MEASURES];
    for (uint32_t i = 0; i < count; i++) {
        read_measures(core, &list[i], own);
        for (int m = 0; m < MEASURES; m++)
            totals[m] += own[m];
    }
    for (uint32_t i = 0; i < count; i++) {
        read_measures(core, &list[i], own);
        for (int m = 0; m < MEASURES; m++)
            list[i].weight += own[m] > 0 ? own[m] / totals[m] : 0;
    }
    qsort(list, count, sizeof *list, heavier_first);
}

/* ---- answering ---- */

void core_on_kinds(struct core *core, const struct event *e)
{
    struct request *r = request_require_session(core, e) ? request_new(core, e) : NULL;
    if (!r)
        return;
    /* The store starts over after an aborted transaction, so only it knows whether it is done. */
    if (core->census.phase == CENSUS_IDLE)
        ask_for_census_slice(core);
    r->metrics = e->queues.metrics;
    r->count_max = e->queues.kinds;
    r->kind = core_keep(core, e->queues.kind);
    const struct access *access = access_for_store(core, e->access);
    struct op *op = core_op(core, OP_LANES);
    op->owner = r;
    op->access = access;
    core->open_asks = true;
    core_add_read_cost(core, core->lane_count);
}

static uint32_t collect_candidates(const struct core *core, const struct op *op,
                                   struct candidate *ret)
{
    const struct request *r = op->owner;
    uint32_t count = 0;
    for (uint32_t i = 0; i < op->lanes.count; i++) {
        struct lane *lane = lane_at(core, op->lanes.infos[i].lane);
        if (lane && access_covers(op->access, lane->queue->name) &&
            (!r->kind.len || slice_eq(r->kind, lane->kind)))
            ret[count++] = (struct candidate){.lane = lane, .counts = &op->lanes.infos[i].counts};
    }
    return count;
}

/* Copies everything, because the lane may be gone before the answer is written. */
static void fill_kind(struct core *core, const struct candidate *c, bool metrics,
                      struct kind_view *view)
{
    const struct lane *lane = c->lane;
    view->queue = core_copy(core, 0, lane->queue->name);
    view->kind = core_copy(core, 0, lane->kind);
    view->counts = *c->counts;
    view->running = lane_running(lane);
    view->counts.ready = c->counts->ready > view->running ? c->counts->ready - view->running : 0;
    kind_meter_read(core, lane, &view->figures);
    struct span *span = metrics ? core_memory(core, 0, sizeof *span) : NULL;
    if (!span)
        return;
    *span = *lane->meter->span;
    view->span = span;
    view->completed = lane->meter->rates.counts[RATE_COMPLETED];
    view->failed = lane->meter->rates.counts[RATE_FAILED];
}

void on_stored_lanes(struct core *core, struct op *op)
{
    const struct request *r = op->owner;
    struct candidate *list = core_memory(core, 0, (op->lanes.count + 1) * sizeof *list);
    uint32_t count = list ? collect_candidates(core, op, list) : 0, told = 0;
    size_t most = count < r->count_max ? count : r->count_max;
    struct kind_view *views = core_memory(core, 0, (most + 1) * sizeof *views);
    if (!list || !views)
        return;
    sort_by_weight(core, list, count);
    for (const struct candidate *c = list; c < list + count && told < most; c++) {
        uint64_t waiting = c->counts->ready + c->counts->blocked + c->counts->scheduled;
        if (!r->metrics || kind_meter_offer_metrics(core, c->lane, waiting))
            fill_kind(core, c, r->metrics, &views[told++]);
    }
    struct action *a = core_emit(core, ACT_REPLY_KINDS, r->route, r->request);
    a->kinds = (struct kind_list){
        .views = views, .count = told, .omitted = count - told, .counting = op->lanes.counting};
}
