/* broker.c: a simulated musterd. Its start and its turn imitate run/start.c and run/loop.c, and
 * call the real code for everything else. Of PostgreSQL, only the renewal of the serving lease is
 * simulated. */
#include "tests/sim/broker.h"

#include <stdlib.h>

#include "broker/run/boot_schedules.h"
#include "broker/run/connections.h"
#include "broker/run/drops.h"
#include "broker/run/loop.h"
#include "broker/run/out/apply.h"
#include "broker/run/pg/fence.h"
#include "tests/sim/cases.h"
#include "tests/sim/disk.h"
#include "tests/sim/network.h"
#include "tests/sim/system.h"
#include "tests/sim/trace.h"

#define START_WALL_MS 1700000000000

struct host {
    struct process process;
    struct broker *broker;
    struct config config;
    struct router sides[SIDE_COUNT];
    uint64_t slept_ms;     /* the time in suspend that the core has been told of */
    uint64_t cut_until_ms; /* until then, the database cannot be reached */
    bool renews_lease;     /* no fault keeps the broker from renewing its lease */
};

static struct host hosts[BROKERS];

static struct host *host_of(struct process *p)
{
    return CONTAINER_OF(p, struct host, process);
}

static struct process *other_broker(void)
{
    return world.brokers[world.broker == world.brokers[0]];
}

const struct core *broker_core(void)
{
    return world.broker->number ? host_of(world.broker)->broker->core : NULL;
}

struct model_time broker_time(void)
{
    return (struct model_time){process_now_ms(world.broker), process_wall_ms(world.broker)};
}

void tally_expired_jobs_in_batch(const struct batch *b)
{
    for (const struct op *op = b->ops; op < b->ops + b->op_count; op++)
        for (uint32_t i = 0; op->type == OP_END && i < op->end.count; i++)
            world.tally.features[FEATURE_expiry] += op->end.rows[i].state == JOB_EXPIRED;
}

/* ---- events ---- */

/* Replaces loop_step() of run/loop.c, so that the model sees each action before it is applied. */
void loop_step(struct broker *b, struct event *event)
{
    static void (*const apply[ACT_TYPE_COUNT])(struct broker *, const struct action *) = {
#define ACTION(symbol, name) [ACT_##symbol] = apply_##name,
#include "broker/core/action.def"
    };
    struct model *model = world.running == world.broker ? world.model : NULL;
    uint32_t count;
    event->now_ms = b->now_ms;
    event->wall_ms = b->wall_ms;
    event->waited_ms = b->waited_ms;
    b->waited_ms = 0;
    if (model)
        model_before_event(model, b->core, event, network_peer_number(event->route));
    core_step(b->core, event);
    for (uint32_t i = 0; core_actions(b->core, &count), i < count; i++) {
        const struct action a = core_actions(b->core, &count)[i];
        if (a.type == ACT_FATAL)
            fail_seed("broker", "%s", a.failure.text ? a.failure.text : err_text(a.failure.error));
        if (model)
            model_before_action(model, &a, network_peer_number(a.route));
        if (a.type == ACT_JOBS)
            cases_count_jobs_sent(b->core, &a);
        apply[a.type](b, &a);
    }
    cases_count_breakers(b->core);
    if (model)
        model_check_core_after_event(model, event, world.checks.recounts);
}

void REAL(core_sent)(struct core *core, const struct action *a, bool sent);
void INSTEAD_OF(core_sent)(struct core *core, const struct action *a, bool sent)
{
    if (sent)
        MODEL(on_jobs_sent, a, network_peer_number(a->route));
    REAL(core_sent)(core, a, sent);
}

static void step_plain_event(struct broker *b, enum event_type type)
{
    loop_step(b, &(struct event){.type = type});
}

/* ---- the serving lease ---- */

static void try_renew_serving_lease(struct host *h)
{
    struct serving *serving = &h->broker->serving;
    if (!world.plan.standby)
        return;
    h->renews_lease = world.now_ms >= h->cut_until_ms && &h->process == world.broker;
    serving_set_problem(serving, SERVING_BEAT,
                        h->renews_lease ? NULL : "the database does not answer");
    if (h->renews_lease)
        serving->until_ms = process_now_ms(&h->process) + h->process.clocks.slept_ms + SPEAK_MS;
    else if (world.now_ms >= h->cut_until_ms)
        serving->over = "another broker has taken over";
}

/* Stands in for poll() while the fence waits for the serving lease. The other processes run
 * meanwhile. */
static void run_others_during_lease_wait(uint64_t ms)
{
    struct process *p = world.running;
    world_run_until(world.now_ms + ms);
    while (process_is_paused(p))
        world_run_until(p->paused_until_ms);
    system_wait = run_others_during_lease_wait;
    try_renew_serving_lease(host_of(p));
}

/* Renews the lease a last time first: a real broker would have renewed it until now, even while its
 * loop was idle. */
static struct host *stop_renewing_lease(void)
{
    struct host *h = host_of(world.broker);
    if (h->renews_lease)
        try_renew_serving_lease(h);
    h->renews_lease = false;
    return h;
}

/* ---- turns ---- */

static void handle_stored_batches(struct broker *b)
{
    for (struct batch *batch = store_thread_take(NULL), *next; batch; batch = next) {
        next = batch->next;
        batch->next = NULL;
        loop_step(b, &(struct event){.type = EV_STORED, .stored = {.batch = batch}});
    }
    broker_stop_if_store_failed(b);
}

static void handle_frame(struct broker *b, struct blob *frame)
{
    struct event event;
    b->translator.now_ms = b->now_ms;
    if (fence_refuse_submit_in_outage(b, frame))
        return;
    if (translate(&b->translator, &b->from, frame, &event, &b->refusal) != 0)
        fail_seed("simulator", "the broker refuses a peer's %s: %s", msg_type_name(b->refusal.type),
                  b->refusal.why);
    loop_step(b, &event);
}

static bool may_read(const struct broker *b, enum side side)
{
    return b->exit_code == EXIT_NOT_YET && (side != SIDE_CLIENT || core_frontend_open(b->core));
}

static void handle_frames_of_side(struct broker *b, enum side side)
{
    struct blob *frame;
    b->from.side = side;
    while (may_read(b, side) &&
           router_receive(b->sides[side], &b->from.route, &b->from.key, &frame)) {
        connections_on_message(b);
        handle_frame(b, frame);
        blob_unref(frame);
    }
}

static void send_slept_event_if_suspended(struct host *h)
{
    uint64_t ms = h->process.clocks.slept_ms - h->slept_ms;
    h->slept_ms += ms;
    if (ms)
        loop_step(h->broker, &(struct event){.type = EV_SLEPT, .slept = {.ms = ms}});
}

static void handle_events(struct host *h)
{
    struct broker *b = h->broker;
    send_slept_event_if_suspended(h);
    handle_stored_batches(b);
    handle_frames_of_side(b, SIDE_WORKER);
    handle_frames_of_side(b, SIDE_CLIENT);
    for (enum side side = 0; side < SIDE_COUNT; side++)
        if (may_read(b, side))
            connections_check(b, side);
    if (b->now_ms >= core_next_deadline(b->core))
        step_plain_event(b, EV_TICK);
    if (world.plan.standby)
        outage_update_and_log(b);
    if (core_wants_turn(b->core))
        step_plain_event(b, EV_TURN);
}

/* If clients' frames were left unread because the core had no room, the next turn comes as soon as
 * it has some. */
static uint64_t next_turn_ms(const struct host *h)
{
    const struct broker *b = h->broker;
    const struct list *unread = &h->process.inboxes[SIDE_CLIENT];
    bool waiting = !list_empty(unread) &&
                   CONTAINER_OF(unread->next, struct frame, link)->arrival_ms <= world.now_ms;
    if (core_wants_turn(b->core) || (waiting && core_frontend_open(b->core)))
        return b->now_ms;
    uint64_t due_ms = core_next_deadline(b->core);
    for (enum side side = 0; side < SIDE_COUNT; side++)
        if (may_read(b, side))
            due_ms = min_u64(due_ms, connections_deadline(b, side));
    return min_u64(due_ms, world.plan.standby ? b->now_ms + 1000 : NEVER);
}

static uint64_t run_turn(struct process *p)
{
    struct host *h = host_of(p);
    struct broker *b = h->broker;
    if (h->renews_lease)
        try_renew_serving_lease(h);
    system_wait = run_others_during_lease_wait;
    broker_read_clocks(b);
    if (b->exit_code == EXIT_NOT_YET && fence_wait_for_lease(b) && b->exit_code == EXIT_NOT_YET)
        handle_events(h);
    if (b->exit_code == EXIT_NOT_YET)
        return next_turn_ms(h);
    TRACE(p, "ends");
    process_stop(p);
    if (p == world.broker && (other_broker()->number || other_broker()->wake_ms == NEVER))
        process_start_after(p, world.calm ? 0 : random_ms(min_u64(2 * world.plan.lease_ms, 60000)));
    return NEVER;
}

/* ---- start and end ---- */

static struct core_options make_core_options(void)
{
    const struct seed_plan *p = &world.plan;
    struct core_options o = CORE_OPTIONS_DEFAULT;
    o.end_delay_ms = END_DELAY_MS;
    o.heartbeat_ms = p->pace_ms;
    o.lease_ms = p->lease_ms;
    o.max_silence_ms = p->max_silence_ms;
    o.restart_grace_ms = p->restart_grace_ms;
    o.window_bytes = p->window_bytes ? p->window_bytes : o.window_bytes;
    o.uncommitted_max = p->uncommitted_max ? p->uncommitted_max : o.uncommitted_max;
    o.out_max = p->out_max ? p->out_max : o.out_max;
    o.due_resident = p->due_resident ? p->due_resident : o.due_resident;
    o.seed = rng_u64(&world.rng);
    o.ignored = world.checks.traces ? trace_ignored : NULL;
    return o;
}

static void boot_core(struct broker *b)
{
    struct core_options options = make_core_options();
    struct schedule_def *defs = NULL;
    struct boot boot;
    char why[WHY_BYTES] = "out of memory";
    disk_open(&boot);
    b->epoch = boot.epoch;
    b->core = core_new(&options);
    if (!b->core || !b->drops || !b->fence || boot_schedules_read(&boot, &defs, why, sizeof why))
        fail_seed("simulator", "the broker cannot start: %s", why);
    if (b->epoch > 1 && world.oracle)
        oracle_broker_restarted(world.oracle);
    if (b->epoch > 1)
        MODEL(reset_and_verify_store, store_engine(disk.store), broker_time());
    loop_step(b, &(struct event){.type = EV_BOOT, .boot = {.boot = &boot}});
    boot_free(&boot);
    free(defs);
    if (world.plan.watched)
        loop_step(b, &(struct event){.type = EV_WATCH, .watch = {(1u << TOPIC_COUNT) - 1}});
}

static void start_broker(struct process *p)
{
    struct host *h = host_of(p);
    struct broker *b = h->broker = calloc_or_fail(sizeof *b);
    p->clocks = world.broker->clocks; /* the judges assume that all brokers share one clock */
    world.broker = p;
    h->slept_ms = p->clocks.slept_ms;
    h->cut_until_ms = 0;
    h->config = (struct config){.heartbeat = world.plan.pace_ms,
                                .lease = world.plan.lease_ms,
                                .max_payload = MAX_PAYLOAD_DEFAULT};
    for (enum side side = 0; side < SIDE_COUNT; side++) {
        h->sides[side] = (struct router){.broker = p, .side = side};
        b->sides[side] = &h->sides[side];
    }
    b->config = &h->config;
    b->signal_fd = -1;
    b->exit_code = EXIT_NOT_YET;
    b->translator.max_payload = MAX_PAYLOAD_DEFAULT;
    b->drops = drops_new();
    b->fence = fence_new();
    connections_init(b);
    jobs_frame_init(&b->jobs, BATCH_JOBS_MAX * (size_t)MAX_PAYLOAD_DEFAULT);
    buf_init(&b->frame, REPLY_MAX + FRAME_OVERHEAD_BYTES);
    buf_init(&b->body, REPLY_MAX);
    (void)pthread_mutex_init(&b->serving.lock, NULL);
    b->serving.until_ms = SERVING_ALWAYS;
    try_renew_serving_lease(h);
    broker_read_clocks(b);
    b->started_ms = b->now_ms;
    boot_core(b);
}

static void stop_broker(struct process *p)
{
    struct broker *b = host_of(p)->broker;
    core_destroy(&b->core);
    drops_free(b->drops);
    fence_free(b->fence);
    connections_fini(b);
    jobs_frame_fini(&b->jobs);
    buf_fini(&b->frame);
    buf_fini(&b->body);
    free(b);
}

void brokers_init(void)
{
    static const struct program program = {start_broker, run_turn, stop_broker};
    for (unsigned i = 0; i < BROKERS; i++)
        world.brokers[i] = world_add_process(&hosts[i].process, &program, "broker", i + 1);
    world.broker = world.brokers[0];
    world.broker->clocks = (struct clocks){.monotonic_ms = 1000, .wall_ms = START_WALL_MS};
    process_start_after(world.broker, 0);
}

/* ---- faults ---- */

/* The broker may be waiting in its fence, so this only sets its exit code, and it stops in its own
 * turn. */
void broker_crash(void)
{
    host_of(world.broker)->broker->exit_code = EXIT_STORE;
    process_wake(world.broker, world.now_ms);
}

void broker_pause(uint64_t ms)
{
    struct process *p = &stop_renewing_lease()->process;
    if (p->paused_until_ms < world.now_ms + ms)
        p->paused_until_ms = world_extend_fault_time(ms);
    ORACLE(broker_stalls, broker_unavailable_until_ms());
}

void broker_cut_off_from_database(uint64_t ms)
{
    struct host *h = stop_renewing_lease();
    if (h->cut_until_ms < world.now_ms + ms)
        h->cut_until_ms = world_extend_fault_time(ms);
    ORACLE(broker_stalls, broker_unavailable_until_ms());
}

uint64_t broker_unavailable_until_ms(void)
{
    uint64_t cut_ms = host_of(world.broker)->cut_until_ms,
             paused_ms = world.broker->paused_until_ms;
    return cut_ms > paused_ms ? cut_ms : paused_ms;
}

struct process *broker_unused_standby(void)
{
    struct process *p = other_broker();
    return p->number || p->wake_ms != NEVER ? NULL : p;
}
