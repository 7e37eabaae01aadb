/* hooks.c: what the core says and the store commits goes to the peers, and to the model. */
#include "broker/core/state.h"
#include "tests/core/check.h"
#include "tests/sim/model/model_batches.h"
#include "tests/sim/model/model_flow.h"
#include "tests/sim/peers.h"

static struct worker *worker_on(struct world *w, route_t route)
{
    for (int i = 0; i < WORKERS; i++)
        if (w->workers[i].route == route && !w->workers[i].gone)
            return &w->workers[i];
    return NULL;
}

static struct client_peer *client_on_route(struct world *w, route_t route)
{
    for (int i = 0; i < CLIENTS; i++)
        if (w->clients[i].route == route)
            return &w->clients[i];
    return NULL;
}

static struct scheduler *scheduler_on(struct world *w, route_t route)
{
    for (int i = 0; i < SCHEDULERS; i++)
        if (w->schedulers[i].route == route)
            return &w->schedulers[i];
    return NULL;
}

static bool on_jobs(void *ctx, const struct action *a)
{
    struct world *w = ctx;
    struct worker *k = worker_on(w, a->route);
    model_offered(w, a);
    if (!k || (!w->calm && chance(w, 4)))
        return false;
    for (uint32_t i = 0; i < a->jobs.count; i++)
        model_granted(&w->model, w->h.core, a->jobs.jobs[i], k->key);
    worker_take_jobs(w, k, a);
    model_started(w, a);
    return true;
}

static void to_worker(struct worker *k, const struct action *a)
{
    bool refs = a->type == ACT_ABANDON || a->type == ACT_STOP_JOBS;
    bool checkpoint = a->type == ACT_CHECKPOINT_ACK;
    struct message *m = message_new((int)a->type, a->route, refs ? a->refs.count : checkpoint);
    if (a->type == ACT_WORKER_WELCOME) {
        m->hello = a->welcome.hello;
        m->number = a->welcome.results_next;
    } else if (a->type == ACT_RESULTS_ACK) {
        m->number = a->number;
    } else if (checkpoint) {
        m->items[0] = (struct item){.id = slice_u64_at(a->checkpoint.ids, 0),
                                    .run = slice_u32_at(a->checkpoint.runs, 0),
                                    .ms = slice_u32_at(a->checkpoint.numbers, 0)};
    }
    for (uint32_t i = 0; refs && i < a->refs.count; i++) {
        m->items[i].id = a->refs.ids[i];
        m->items[i].run = a->refs.runs[i];
    }
    list_push_back(&k->down, &m->link);
}

/* Now and then the client's socket takes no more: the rest of the ends is told later. */
static void take_ends(struct world *w, struct client_peer *c, const struct action *a)
{
    struct action some = *a;
    if (!w->calm && a->done.count > 0 && chance(w, 10)) {
        some.done.count = (uint32_t)rng_below(&w->rng, a->done.count);
        core_done_unsent(w->h.core, a, a->done.rows[some.done.count].number);
    }
    if (some.done.count > 0)
        client_take(w, c, &some);
}

/* Now and then it takes no SUBMIT_ACK either: that is told again when the client speaks. */
static bool ack_lost(struct world *w, const struct action *a)
{
    bool lost = a->type == ACT_SUBMIT_ACK && !w->calm && chance(w, 10);
    if (lost)
        core_ack_unsent(w->h.core, a);
    return lost;
}

static void on_action(void *ctx, const struct action *a)
{
    struct world *w = ctx;
    struct worker *k = worker_on(w, a->route);
    struct client_peer *c = client_on_route(w, a->route);
    struct scheduler *s = scheduler_on(w, a->route);
    world_show(w, a, NULL);
    if (a->type == ACT_PUBLISH)
        model_published(&w->model, a);
    if (a->type == ACT_ABANDON)
        model_abandoned(w, a);
    if (a->type == ACT_SUBMIT_ACK && c)
        model_submit_acked(&w->model, c->session, a);
    if (a->type == ACT_CHECKPOINT_ACK && k)
        model_checkpoint_acked(&w->model, a, k->key);
    if (a->type == ACT_JOBS || ack_lost(w, a))
        return;
    if (s)
        scheduler_take(w, s, a);
    else if (k)
        to_worker(k, a);
    else if (c && a->type == ACT_DONE)
        take_ends(w, c, a);
    else if (c && a->type != ACT_CLIENT_HEARTBEAT)
        client_take(w, c, a);
}

static void on_ignored(void *ctx, const struct ignored *ignored)
{
    world_show_ignored(ctx, ignored);
}

static void on_sealed(void *ctx, struct batch *b)
{
    struct world *w = ctx;
    world_show(w, NULL, b);
    w->opened_ms[b->number % HARNESS_BATCHES] = w->h.core->open_since_ms;
    model_sealed(&w->model, b);
}

/* Now and then the disk is full: the store refuses submits and verdicts. A priority or a verdict
 * that cannot be makes it. */
static uint8_t *refusable(struct op *op)
{
    if (op->type == OP_SUBMIT)
        return &op->submit.priority;
    return op->type == OP_VERDICT ? (uint8_t *)&op->verdict.verdict->row.verdict : NULL;
}

static void on_committing(void *ctx, struct batch *b)
{
    struct world *w = ctx;
    w->committing = b;
    for (uint32_t i = 0; !w->calm && i < b->op_count; i++) {
        uint8_t *flag = refusable(&b->ops[i]);
        if (flag && chance(w, 3))
            *flag |= 0x80;
    }
}

static void on_committed(void *ctx, struct batch *b)
{
    struct world *w = ctx;
    for (uint32_t i = 0; i < b->op_count; i++) {
        struct op *op = &b->ops[i];
        uint8_t *flag = refusable(op);
        if (!flag || !(*flag & 0x80))
            continue;
        *flag &= 0x7f;
        op->result = op->result == MUSTER_EINVAL ? MUSTER_ENOSPACE : op->result;
    }
    w->model.now_ms = w->h.now_ms;
    w->model.batch_opened_ms = w->opened_ms[b->number % HARNESS_BATCHES];
    model_committed(&w->model, b);
    if (!w->mix || b != w->committing)
        return;
    model_batches_recount(&w->model, store_engine(w->h.store));
    model_flow_recount(&w->model, store_engine(w->h.store));
}

static void on_stepped(void *ctx, const struct event *e)
{
    struct world *w = ctx;
    char why[256];
    if (!core_check(w->h.core, why))
        model_broken("after event %d: %s", (int)e->type, why);
    if (w->mix)
        model_leases(w);
    if (!core_check_idle(w->h.core))
        return;
    model_schedules_agree(&w->model, w->h.core);
    model_idle(w);
}

const struct harness_hooks world_hooks = {.jobs = on_jobs,
                                          .action = on_action,
                                          .ignored = on_ignored,
                                          .sealed = on_sealed,
                                          .committing = on_committing,
                                          .committed = on_committed,
                                          .stepped = on_stepped};
