/* seed.c: a seed's plan, the storm of work and faults, and the calm in which all comes to rest. */
#include "tests/sim/seed.h"

#include <inttypes.h>
#include <stdlib.h>

#include "broker/core/state.h"
#include "tests/core/check.h"
#include "tests/sim/broker.h"
#include "tests/sim/client.h"
#include "tests/sim/disk.h"
#include "tests/sim/faults.h"
#include "tests/sim/http.h"
#include "tests/sim/model/model_batches.h"
#include "tests/sim/model/model_flow.h"
#include "tests/sim/network.h"
#include "tests/sim/scheduler.h"
#include "tests/sim/trace.h"
#include "tests/sim/work.h"
#include "tests/sim/worker.h"

#define MINUTE_MS       UINT64_C(60000)
#define HOUR_MS         (60 * MINUTE_MS)
#define REST_MS         (20 * MINUTE_MS) /* for the calm: rates are as low as a job in 2 s */
#define REST_PACES      500              /* and one slot may have to run all jobs */
#define ALL_TIMES_MS    15000            /* longer than any rate or hold */
#define FAULT_BIT(name) (1u << FAULT_##name)

/* ---- the plan ---- */

/* Few kinds at a time reach states that all of them together would wash away. */
static uint32_t some_bits(unsigned count)
{
    unsigned percent = 15 + one_of(70);
    uint32_t bits = 0;
    for (unsigned i = 0; i < count; i++)
        bits |= (uint32_t)chance(percent) << i;
    return bits;
}

/* A scheduler, and a client that awaits an end, speak every second whatever the heartbeat is.
 * Slow seeds could not afford that. */
static void choose_pace(struct seed_plan *p)
{
    static const uint64_t paces_ms[] = {200, 1000, 1000, 1000, 5000, 20000, 60000, 240000};
    p->pace_ms = paces_ms[one_of(COUNT_OF(paces_ms))];
    if (p->pace_ms > 1000)
        p->features &= ~FEATURE_BIT(schedules);
    if (p->pace_ms > 5000)
        p->features &= ~FEATURE_BIT(notify);
    p->job_ms = chance(30) ? below(10) : p->pace_ms * (1 + below(4)) / 2;
    p->network_ms = some_ms(30);
    p->commit_ms = some_ms(50);
    p->lease_ms = p->pace_ms * (3 + below(8));
    p->restart_grace_ms = p->lease_ms * (1 + below(6)) / 2;
}

static void choose_sizes(struct seed_plan *p)
{
    p->workers = 1 + one_of(WORKERS);
    p->clients = 1 + one_of(CLIENTS);
    p->names = 1 + one_of(NAMES);
    if (chance(50))
        p->window_bytes = 1000; /* all bands live on their floor: pages all the time */
    if (chance(15)) {           /* a backlog in one lane, a few jobs a page */
        p->names = 1;
        p->padding = PADDING_BYTES;
        p->window_bytes = 20000;
    }
    if (chance(20))
        p->out_max = 3;
    if (chance(40)) /* most scheduled jobs are only on disk */
        p->due_resident = 1 + one_of(4);
    if (chance(20))
        p->uncommitted_max = 500;
}

static void choose_plan(struct seed_plan *p)
{
    const uint32_t of_standby =
        FAULT_BIT(outage) | FAULT_BIT(takeover_paused) | FAULT_BIT(takeover_cut_off);
    p->faults = some_bits(FAULT_KINDS) | FAULT_BIT(reset);
    p->features = some_bits(FEATURES);
    p->fault_percent = 3 + one_of(30);
    p->happenings = 25 + one_of(chance(8) ? 300 : 50);
    p->standby = chance(30);
    p->watched = chance(50);
    p->forgets = chance(10);
    p->faults = p->standby ? p->faults | of_standby : p->faults & ~of_standby;
    if (chance(60)) /* after a jump, nobody judges what depends on time */
        p->faults &= ~FAULT_BIT(broker_clock);
    choose_pace(p);
    choose_sizes(p);
}

/* ---- the storm ---- */

static void replace_client(struct process *p)
{
    TRACE(p, "leaves");
    process_stop(p);
    process_start(p, some_ms(world.plan.pace_ms));
}

static const struct happening {
    unsigned weight;
    uint32_t features; /* it needs one of them; 0: none */
    bool to_worker;    /* otherwise to a client */
    void (*happen)(struct process *p);
} happenings[] = {
    {36, 0, false, submit_some},
    {8, 0, false, ask_something},
    {1, 0, false, replace_client},
    {2, 0, true, worker_resize},
    {16, FEATURE_BIT(orders), false, order_something},
    {5, FEATURE_BIT(drains), false, pause_something},
    {3, FEATURE_BIT(drains), true, worker_drain},
    {12, FEATURE_BIT(limits) | FEATURE_BIT(group_limits), false, limit_something},
    {17, FEATURE_BIT(schedules), false, schedule_something},
    {20, FEATURE_BIT(steps), false, signal_something},
};

static const struct happening *choose_happening(void)
{
    unsigned weights = 0;
    for (size_t i = 0; i < COUNT_OF(happenings); i++)
        weights += happenings[i].weight;
    for (;;) {
        const struct happening *h = happenings;
        for (unsigned dice = one_of(weights); dice >= h->weight; h++)
            dice -= h->weight;
        if (!h->features || h->features & world.plan.features)
            return h;
    }
}

static void do_some_work(void)
{
    const struct happening *h = choose_happening();
    struct process *p = h->to_worker ? world.workers[one_of(world.plan.workers)]
                                     : world.clients[one_of(world.plan.clients)];
    if (!process_awake(p))
        return;
    struct process *before = process_enter(p);
    h->happen(p);
    process_enter(before);
}

static void weigh_broker(void)
{
    struct core_stats stats = {0};
    const struct core *core = broker_core();
    if (!world.oracle || !core)
        return;
    core_get_stats(core, &stats);
    oracle_memory(world.oracle, stats.resident_bytes + stats.uncommitted_bytes +
                                    core->jobs.count * sizeof(struct job));
}

/* Things come in bursts, so that they meet in one turn or commit. */
static uint64_t turn_of_fate(struct process *fate)
{
    if (world.plan.happenings-- == 0) {
        world.calm = true;
        process_stop(fate);
        return NEVER;
    }
    if (chance(world.plan.fault_percent))
        inject_fault();
    else
        do_some_work();
    if (world.plan.happenings % 16 == 0)
        weigh_broker();
    return world.now_ms + (chance(60) ? some_moment_ms() : 1 + some_ms(5 * world.plan.pace_ms));
}

/* Returns the latest time that the broker's wall clock has shown. */
static uint64_t storm(void)
{
    static const struct program program = {process_does_nothing, turn_of_fate,
                                           process_does_nothing};
    static struct process fate;
    uint64_t latest_ms = 0;
    process_start(world_add(&fate, &program, "fate", 0), 100);
    while (!world.calm) {
        world_run(fate.wake_ms);
        latest_ms = world.wall_ms > latest_ms ? world.wall_ms : latest_ms;
    }
    return latest_ms;
}

/* ---- the calm ---- */

static bool schedules_judged(const struct core *core, uint64_t through_ms)
{
    size_t at = 0;
    for (const struct schedule *s; (s = idmap_next(&core->schedules.by_number, &at, NULL));)
        if (s->paused || s->through_ms < through_ms)
            return false;
    return true;
}

static bool is_quiet(void)
{
    const struct core *core = broker_core();
    bool quiet = core && core_check_idle(core) && core->out == 0 && !core->grace_until;
    for (unsigned i = 0; i < world.plan.workers; i++)
        quiet = quiet && worker_idle(world.workers[i]);
    for (unsigned i = 0; i < world.plan.clients; i++)
        quiet = quiet && client_idle(world.clients[i]);
    return quiet && http_idle();
}

/* Schedulers go on until every schedule has been judged beyond the storm. */
static bool stop_schedulers(uint64_t through_ms)
{
    if (!world.schedulers[0] || !world.schedulers[0]->number)
        return true;
    if (!broker_core() || !schedules_judged(broker_core(), through_ms))
        return false;
    for (unsigned i = 0; i < SCHEDULERS && world.schedulers[i]; i++)
        process_stop(world.schedulers[i]);
    return false;
}

/* Somebody tidies up, and looks, until nothing has been left twice in a row. */
static bool come_to_rest(void)
{
    struct process *client = world.clients[0];
    uint64_t through_ms = world.wall_ms, round_ms = 1000 + world.plan.pace_ms;
    uint64_t limit_ms = world.now_ms + REST_MS + REST_PACES * world.plan.pace_ms;
    for (unsigned quiet_rounds = 0; quiet_rounds < 2;) {
        if (world.now_ms > limit_ms)
            return false;
        bool fired = stop_schedulers(through_ms);
        if (!client_has_requests(client)) {
            struct process *before = process_enter(client);
            if (!fired)
                schedules_tidy(client);
            requests_tidy(client);
            process_enter(before);
        }
        world_run(world.now_ms + round_ms);
        quiet_rounds = fired && is_quiet() && requests_found_nothing() ? quiet_rounds + 1 : 0;
    }
    return true;
}

static void outlast_faults(void)
{
    while (world.now_ms <= world.trouble_until_ms || !broker_core())
        world_run(world.trouble_until_ms > world.now_ms ? world.trouble_until_ms
                                                        : world.now_ms + 1);
}

/* After jumps, jobs that follow the wall clock come due, and a restart ends holds and rates. */
static void calm_down(uint64_t latest_wall_ms)
{
    outlast_faults();
    TRACE(world.broker, "--- the faults are over ---");
    if (!world.tally.faults[FAULT_broker_clock])
        return;
    set_wall_clock((int64_t)(latest_wall_ms - min_u64(world.wall_ms, latest_wall_ms) + HOUR_MS));
    broker_crash();
    world_run(world.now_ms + 1);
    outlast_faults();
}

static void run_until_committed(uint64_t ms)
{
    world_run(world.now_ms + ms);
    for (unsigned i = 0; i < ALL_TIMES_MS && disk.count > 0; i++)
        world_run(world.now_ms + 1);
}

static void judge_rest(bool rests)
{
    run_until_committed(ALL_TIMES_MS);
    ORACLE(finish, disk.store);
    weigh_broker();
    if (!rests)
        violated("simulator", "the cluster does not come to rest");
    MODEL(left_nothing, store_engine(disk.store));
}

/* The clocks leap: a tick for each second of a day would take longer than the seed. */
static void judge_next_day(void)
{
    if (!USES(batches))
        return;
    if (world.model)
        world.model->batches_may_go = true;
    world.broker->clocks.monotonic_ms += (int64_t)(25 * HOUR_MS);
    set_wall_clock((int64_t)(25 * HOUR_MS));
    process_wake(world.broker, world.now_ms);
    run_until_committed(ALL_TIMES_MS);
    if (world.model)
        model_batches_gone(store_engine(disk.store));
}

/* ---- a seed ---- */

static void oracle_violated(const char *text)
{
    violated("oracle", "%s", text);
}

static void model_violated(const char *text)
{
    violated("model", "%s", text);
}

static void call_judges(void)
{
    if (world.scrutiny.oracle)
        world.oracle =
            oracle_new(&(struct oracle_options){.now_ms = &world.now_ms,
                                                .restart_grace_ms = world.plan.restart_grace_ms,
                                                .wall_ms = &world.wall_ms,
                                                .forgets = world.plan.forgets,
                                                .violated = oracle_violated});
    if (!world.scrutiny.model)
        return;
    world.model = allocate(sizeof *world.model);
    model_init(world.model, model_violated, worker_each_run);
    world.model->workers = world.known_workers;
}

static void dismiss(void)
{
    for (unsigned i = 0; i < world.process_count; i++)
        process_stop(world.processes[i]);
    network_fini();
    disk_fini();
    if (world.oracle)
        oracle_free(world.oracle);
    if (world.model)
        model_fini(world.model);
    free(world.model);
}

void seed_run(uint64_t seed, struct scrutiny scrutiny)
{
    world = (struct world){.seed = seed, .scrutiny = scrutiny, .rng = {seed}};
    world.rng.state = rng_u64(&world.rng); /* or seeds would be each other's sequels */
    choose_plan(&world.plan);
    trace_plan();
    call_judges();
    brokers_init();
    process_enter(world.broker); /* between turns, as for the oracle's use of the store */
    disk_init();
    workers_init();
    clients_init();
    schedulers_init();
    http_init();
    submits_init();
    requests_init();
    schedules_work_init();
    calm_down(storm());
    judge_rest(come_to_rest());
    judge_next_day();
    world.tally.seeds = 1;
    world.tally.virtual_ms = world.now_ms;
    dismiss();
}
