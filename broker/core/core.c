/* core.c: the step function, time, and what the caller may see. */
#include "broker/core/core.h"

#include <stdlib.h>

#include "broker/core/requests/inner.h"

#define LATE_MS 1000 /* if a step is this late, the broker was not serving */
/* Clients are not read while their questions make the store examine more rows than this. Otherwise
 * clients that ask faster than the store can read would fill the memory. */
#define READ_COST_MAX 100000

static void init_containers(struct core *core)
{
    list_init(&core->pool.free);
    list_init(&core->windows);
    list_init(&core->late_queues);
    list_init(&core->apart);
    list_init(&core->doubt);
    list_init(&core->touched);
    list_init(&core->unblock.bands);
    list_init(&core->sessions);
    list_init(&core->lapsed);
    list_init(&core->hungry);
    list_init(&core->granting);
    list_init(&core->clients);
    list_init(&core->waiting);
    list_init(&core->meters);
    list_init(&core->kind_meters.all);
    list_init(&core->stats_asked);
    list_init(&core->log_questions);
    for (size_t i = 0; i < CLOCK_SLOTS; i++)
        list_init(&core->clock[i]);
    heap_init(&core->due, due_less);
    heap_init(&core->due_at, due_less);
    idmap_init(&core->jobs);
    idmap_init(&core->waiters);
    idmap_init(&core->sessions_by_route);
    idmap_init(&core->clients_by_route);
    strmap_init(&core->queues);
    strmap_init(&core->lanes_by_name);
    strmap_init(&core->sessions_by_id);
    strmap_init(&core->clients_by_id);
    schedules_init(core);
    defaults_init(core);
    limiters_init(core);
}

struct core *core_new(const struct core_options *options)
{
    struct core *core = calloc(1, sizeof *core);
    if (!core)
        return NULL;
    core->options = *options;
    core->rng.state = options->seed;
    core->asked_ms = UINT64_MAX;
    core->waiters_due = UINT64_MAX;
    core->unblock.agenda_ms = UINT64_MAX;
    init_containers(core);
    core->scratch = batch_new();
    core->default_spec = malloc(sizeof *core->default_spec);
    core->actions.items = malloc(ACTIONS_FIRST * sizeof *core->actions.items);
    core->actions.cap = ACTIONS_FIRST;
    if (core->default_spec) {
        *core->default_spec = job_spec_default;
        core->default_spec->refs = 1;
    }
    if (!core->scratch || !core->default_spec || !core->actions.items)
        core_destroy(&core);
    return core;
}

static void free_batch(struct batch *b)
{
    if (!b)
        return;
    struct held_actions *held = b->held;
    if (held)
        free(held->items);
    free(held);
    b->held = NULL;
    batch_free(b);
}

/* Also frees what STORED has not taken over. */
static void drop_unstored(struct batch *b)
{
    for (uint32_t i = 0; b && i < b->op_count; i++) {
        struct op *op = &b->ops[i];
        if (op->type == OP_SUBMIT)
            spec_release(op->submit.spec);
    }
    free_batch(b);
}

static void free_batches(struct core *core)
{
    free_batch(core->scratch);
    drop_unstored(core->open);
    for (uint32_t i = 0; i < core->in_flight_count; i++)
        drop_unstored(core->in_flight[i]);
    drop_unstored(core->stored);
    while (core->spare) {
        struct batch *b = core->spare;
        core->spare = b->next;
        free_batch(b);
    }
}

static void free_jobs(struct core *core)
{
    size_t cursor = 0;
    uint64_t id;
    for (struct job *job; (job = idmap_next(&core->jobs, &cursor, &id));) {
        job_drop_args(job);
        progress_forget(job);
        spec_release(job->spec);
    }
    idmap_fini(&core->jobs);
    job_pool_fini(&core->pool);
}

static void free_sessions(struct core *core, struct list *sessions)
{
    LIST_FOREACH_SAFE (it, sessions) {
        struct session *s = CONTAINER_OF(it, struct session, link);
        s->serving = false;
        session_free(core, s);
    }
}

void core_destroy(struct core **ref)
{
    struct core *core = *ref;
    if (!core)
        return;
    *ref = NULL;
    free_sessions(core, &core->sessions);
    free_sessions(core, &core->lapsed);
    LIST_FOREACH_SAFE (it, &core->clients) {
        client_free(core, CONTAINER_OF(it, struct client, link));
    }
    client_entries_fini(core);
    waiters_fini(core);
    logs_fini(core);
    schedules_fini(core);
    defaults_fini(core);
    meters_fini(core);
    kind_meters_fini(core);
    lanes_fini(core);
    limiters_fini(core);
    heap_fini(&core->due);
    heap_fini(&core->due_at);
    free_jobs(core); /* after the heaps that contain them */
    strmap_fini(&core->sessions_by_id);
    strmap_fini(&core->clients_by_id);
    idmap_fini(&core->sessions_by_route);
    idmap_fini(&core->clients_by_route);
    free_batches(core);
    spec_release(core->default_spec);
    free(core->actions.items);
    free(core);
}

/* Whatever the last step's actions refer to is no longer needed. */
static void begin_step(struct core *core)
{
    batch_reset(core->scratch);
    struct batch *b = core->stored;
    if (!b)
        return;
    struct held_actions *held = b->held;
    batch_reset(b);
    b->held = held;
    if (held)
        held->count = 0;
    b->next = core->spare;
    core->spare = b;
    core->stored = NULL;
}

/* Time during which the broker was not serving does not count against peers. Each gets at least
 * three heartbeats. */
static void skip_time(struct core *core, uint64_t late_ms)
{
    core->skipped_ms += late_ms;
    uint64_t now = core_serving_ms(core), least = core->options.heartbeat_ms * 3;
    uint64_t oldest =
        now + least > core->options.lease_ms ? now + least - core->options.lease_ms : 0;
    LIST_FOREACH (it, &core->sessions) {
        struct session *s = CONTAINER_OF(it, struct session, link);
        if (s->heard < oldest)
            s->heard = oldest;
    }
    if (core->grace_until && core->grace_until < now + least)
        core->grace_until = now + least;
}

static void set_time(struct core *core, const struct event *event)
{
    uint64_t due = core->asked_ms > core->now_ms ? core->asked_ms : core->now_ms;
    health_note_clock(core, event->now_ms, event->wall_ms);
    if (event->now_ms > core->now_ms)
        core->now_ms = event->now_ms;
    bool leapt = event->wall_ms > core->wall_ms + CLIENT_USE_MS;
    core->wall_ms = event->wall_ms;
    if (leapt)
        clients_keep(core);
    if (core->asked_ms == UINT64_MAX || core->now_ms <= due + LATE_MS)
        return;
    skip_time(core, core->now_ms - due);
    if (core->now_ms > due + LATE_MS + event->waited_ms)
        core->stats.clock_shifts++;
}

void core_step(struct core *core, const struct event *event)
{
    static void (*const handlers[EV_COUNT])(struct core *, const struct event *) = {
#define EVENT(symbol, name) [EV_##symbol] = core_on_##name,
#include "broker/core/event.def"
    };
    core->actions.count = 0;
    if (core->failed) {
        core_tell_failure(core, 0);
        return;
    }
    begin_step(core);
    work_for(core, event->type, event->route);
    set_time(core, event);
    if (core->now_ms >= core->meter_due_ms)
        meters_tick(core);
    handlers[event->type](core, event);
    if (core->failed)
        core_tell_failure(core, 0);
    core->asked_ms = core_next_deadline(core);
}

const struct action *core_actions(const struct core *core, uint32_t *ret_count)
{
    *ret_count = core->actions.count;
    return core->actions.items;
}

static void slide_granted(struct core *core)
{
    if (core->now_ms - core->granted_since_ms < 100)
        return;
    core->granted_before = core->now_ms - core->granted_since_ms < 200 ? core->granted_window : 0;
    core->granted_window = 0;
    core->granted_since_ms = core->now_ms;
}

void core_on_tick(struct core *core, const struct event *event)
{
    (void)event;
    sessions_tick(core);
    doubt_tick(core);
    limiters_tick(core);
    time_out_overdue_runs(core);
    due_tick(core);
    overdue_tick(core);
    waiters_tick(core);
    schedules_tick(core);
    clients_tick(core);
    idle_tick(core);
    figures_tick(core);
    census_tick(core);
    if (core->now_ms - core->sampled_ms >= 1000) {
        core->sampled_ms = core->now_ms;
        set_aside_tick(core);
        health_tick(core);
        logs_expire_questions(core);
    }
}

void core_on_turn(struct core *core, const struct event *event)
{
    (void)event;
    slide_granted(core);
    dispatch(core);
    windows_trim(core);
    marks_advance(core);
    unblock_add_op(core);
    core_seal(core);
}

void core_on_watch(struct core *core, const struct event *event)
{
    core->watched = event->watch.topics;
}

static uint64_t sooner(uint64_t a, uint64_t b)
{
    return a < b ? a : b;
}

uint64_t core_next_deadline(const struct core *core)
{
    if (!core->booted)
        return UINT64_MAX;
    uint64_t next = sooner(sessions_deadline(core), due_deadline(core));
    next = sooner(next, overdue_deadline(core));
    next = sooner(next, core->waiters_due);
    next = sooner(next, schedules_deadline(core));
    next = sooner(next, figures_deadline(core));
    next = sooner(next, census_deadline(core));
    next = sooner(next, limiters_deadline(core));
    next = sooner(next, unblock_deadline(core));
    if (!core->open_urgent)
        next = sooner(next, core_seal_ms(core));
    if (core->grace_until)
        next = sooner(next, core->awaited ? core->grace_until + core->skipped_ms : core->now_ms);
    else if (core->doubt_count > 0 && core->rewritten.doubt < SLICE_ARGS_BYTES)
        next = core->now_ms;
    bool busy = core->out > 0 || core->session_count > 0 || core->client_count > 0;
    if (busy)
        next = sooner(next, core->sampled_ms + 1000 > core->now_ms ? core->sampled_ms + 1000
                                                                   : core->now_ms);
    return next;
}

bool core_frontend_open(const struct core *core)
{
    bool room = core->uncommitted <= core->options.uncommitted_max || store_stalled(core);
    return room && core->read_cost <= READ_COST_MAX;
}

bool core_wants_turn(const struct core *core)
{
    return core->dispatch_wanted || core_sealable(core) || unblock_is_needed(core) ||
           windows_need_trim(core);
}
