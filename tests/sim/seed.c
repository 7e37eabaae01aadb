/* seed.c: runs one seed. It chooses a plan, runs the storm, a phase of random work and faults, and
 * then the calm, a phase without either in which the cluster must finish all jobs. Slow links
 * stay slow throughout, and first get a load without faults. */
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
#include "tests/sim/slow/bandwidth.h"
#include "tests/sim/slow/kill.h"
#include "tests/sim/slow/progress.h"
#include "tests/sim/slow/sockets.h"
#include "tests/sim/trace.h"
#include "tests/sim/work.h"
#include "tests/sim/worker.h"

#define MINUTE_MS UINT64_C(60000)
#define HOUR_MS   (60 * MINUTE_MS)
/* The calm may last REST_MS, since a rate can be as low as one job in 2 s. */
#define REST_MS (20 * MINUTE_MS)
/* It may last so many heartbeats more, since a single slot may have to run all jobs. */
#define REST_PACES 500
/* The time in which slow links are busy is added, up to this. Their bytes must be useful. */
#define REST_BUSY_MS    (2 * HOUR_MS)
#define ALL_TIMES_MS    15000 /* longer than any rate or hold */
#define FAULT_BIT(name) (1u << FAULT_##name)

/* ---- the plan ---- */

/* Chooses a random subset of faults or features. A few at a time reach states that would never
 * arise with all of them enabled. */
static uint32_t random_subset_mask(unsigned count)
{
    unsigned percent = 15 + random_index(70);
    uint32_t bits = 0;
    for (unsigned i = 0; i < count; i++)
        bits |= (uint32_t)chance(percent) << i;
    return bits;
}

/* A scheduler, and a client that awaits a job's end, send a frame every second whatever the
 * heartbeat is. Seeds with a long heartbeat leave them out, or they would take too long. */
static void choose_timing(struct seed_plan *p)
{
    static const uint64_t paces_ms[] = {200, 1000, 1000, 1000, 5000, 20000, 60000, 240000};
    p->pace_ms = paces_ms[random_index(COUNT_OF(paces_ms))];
    if (p->pace_ms > 1000)
        p->features &= ~FEATURE_BIT(schedules);
    if (p->pace_ms > 5000)
        p->features &= ~FEATURE_BIT(notify);
    p->job_ms = chance(30) ? random_below(10) : p->pace_ms * (1 + random_below(4)) / 2;
    p->network_ms = random_ms(30);
    p->commit_ms = random_ms(50);
    p->lease_ms = p->pace_ms * (3 + random_below(8));
    p->restart_grace_ms = p->lease_ms * (1 + random_below(6)) / 2;
    p->max_silence_ms = random_max_silence_ms();
}

static void choose_cluster_and_buffer_sizes(struct seed_plan *p)
{
    p->workers = 1 + random_index(WORKERS);
    p->clients = 1 + random_index(CLIENTS);
    p->names = 1 + random_index(NAMES);
    if (chance(50))
        p->window_bytes = 100u << random_index(10); /* windows are trimmed, and read again */
    if (chance(15)) {                               /* a backlog in one lane, a few jobs a page */
        p->names = 1;
        p->padding = PADDING_BYTES;
        p->window_bytes = 20000;
    }
    if (chance(20))
        p->out_max = 3;
    if (chance(40)) /* most scheduled jobs are only on disk */
        p->due_resident = 1 + random_index(4);
    if (chance(20))
        p->uncommitted_max = 500;
    if (chance(30)) /* commits are split wherever that is allowed */
        p->transaction_bytes = 1;
    p->census_rows = 1 + random_index(4);
}

/* Few seeds have slow links, since large jobs take long to simulate. A long heartbeat would need
 * still larger ones. If kernels hide arriving bytes, every frame must arrive within a heartbeat. */
static void choose_bandwidth_and_sizes(struct seed_plan *p)
{
    static const uint32_t sizes[] = {2000, 10000, 30000, 100000, LARGE_BYTES_MOST};
    p->hides_bytes = chance(10);
    if (p->pace_ms > 1000 || chance(60))
        p->features &= ~FEATURE_BIT(slow_links);
    if (!(p->features & FEATURE_BIT(slow_links)))
        return;
    p->padding = 0;
    p->bytes_per_pace = p->hides_bytes ? 4000000 : 8000u << (chance(50) ? 0 : random_index(7));
    p->large_args = chance(75) ? sizes[random_index(COUNT_OF(sizes))] : 0;
    p->large_results = !p->large_args || chance(40) ? sizes[random_index(COUNT_OF(sizes))] : 0;
}

static void choose_plan(struct seed_plan *p)
{
    const uint32_t of_standby =
        FAULT_BIT(outage) | FAULT_BIT(takeover_paused) | FAULT_BIT(takeover_cut_off);
    p->faults = random_subset_mask(FAULT_KINDS) | FAULT_BIT(reset);
    p->features = random_subset_mask(FEATURES);
    p->fault_percent = 3 + random_index(30);
    p->happenings = 25 + random_index(chance(8) ? 300 : 50);
    p->standby = chance(30);
    p->watched = chance(50);
    p->forgets = chance(15);
    if (!p->forgets) /* a large history is compacted only after very many jobs */
        p->features &= ~FEATURE_BIT(compaction);
    p->faults = p->standby ? p->faults | of_standby : p->faults & ~of_standby;
    if (chance(60)) /* mostly no clock jumps: they turn off the checks of times */
        p->faults &= ~FAULT_BIT(broker_clock);
    choose_timing(p);
    if (p->features & FEATURE_BIT(schedules)) /* the model knows no runs that a full queue misses */
        p->features &= ~FEATURE_BIT(max_waiting);
    choose_cluster_and_buffer_sizes(p);
    choose_bandwidth_and_sizes(p);
}

/* ---- the storm ---- */

static void restart_client(struct process *p)
{
    TRACE(p, "leaves");
    process_stop(p);
    process_start_after(p, random_ms(world.plan.pace_ms));
}

static const struct happening {
    unsigned weight;
    uint32_t features; /* the seed must use one of these features; 0: always possible */
    bool to_worker;    /* it happens to a worker; if false, to a client */
    void (*happen)(struct process *p);
} happenings[] = {
    {36, 0, false, submit_random_jobs},
    {8, 0, false, send_random_question},
    {6, 0, false, ask_for_kinds_and_queues},
    {1, 0, false, restart_client},
    {2, 0, true, worker_resize_randomly},
    {16, FEATURE_BIT(orders), false, send_random_order},
    {5, FEATURE_BIT(drains), false, send_random_pause_or_drain},
    {3, FEATURE_BIT(drains), true, worker_drain},
    {12, FEATURE_BIT(limits) | FEATURE_BIT(group_limits), false, send_random_limit},
    {4, FEATURE_BIT(max_waiting), false, send_random_max_waiting},
    {17, FEATURE_BIT(schedules), false, send_random_schedule_request},
    {20, FEATURE_BIT(steps), false, send_random_signal},
};

static const struct happening *choose_workload_action(void)
{
    unsigned weights = 0;
    for (size_t i = 0; i < COUNT_OF(happenings); i++)
        weights += happenings[i].weight;
    for (;;) {
        const struct happening *h = happenings;
        for (unsigned dice = random_index(weights); dice >= h->weight; h++)
            dice -= h->weight;
        if (!h->features || h->features & world.plan.features)
            return h;
    }
}

static void run_random_workload_action(void)
{
    const struct happening *h = choose_workload_action();
    struct process *p = h->to_worker ? world.workers[random_index(world.plan.workers)]
                                     : world.clients[random_index(world.plan.clients)];
    if (!process_is_awake(p))
        return;
    struct process *before = process_switch_to(p);
    h->happen(p);
    process_switch_to(before);
}

static void check_broker_memory(void)
{
    struct core_stats stats = {0};
    const struct core *core = broker_core();
    if (!world.oracle || !core)
        return;
    core_get_stats(core, &stats);
    /* resident_bytes would include finished jobs that shared a frame or page with a waiting one. */
    size_t bytes = stats.uncommitted_bytes, at = 0;
    for (const struct job *job; (job = idmap_next(&core->jobs, &at, NULL));) {
        bytes += sizeof *job;
        if (job->place == PLACE_WAITING || job->place == PLACE_RETURNED)
            bytes += job->own_bytes + job->args.len + job->checkpoint.len;
    }
    oracle_check_memory(world.oracle, core->jobs.count ? bytes : bytes + stats.resident_bytes);
}

/* Injects one fault or starts one piece of work. The next one often follows at once, so that
 * several meet in one turn or commit of the broker. */
static uint64_t inject_fault_or_work(struct process *driver)
{
    if (world.plan.happenings-- == 0) {
        world.calm = true;
        process_stop(driver);
        return NEVER;
    }
    if (chance(world.plan.fault_percent))
        inject_fault();
    else
        run_random_workload_action();
    if (world.plan.happenings % 16 == 0)
        check_broker_memory();
    return world.now_ms +
           (chance(60) ? random_round_trip_ms() : 1 + random_ms(5 * world.plan.pace_ms));
}

/* Returns the latest time that the broker's wall clock has shown. */
static uint64_t run_fault_phase(void)
{
    static const struct program program = {process_noop, inject_fault_or_work, process_noop};
    static struct process driver;
    uint64_t latest_ms = 0;
    process_start_after(world_add_process(&driver, &program, "fate", 0), 100);
    while (!world.calm) {
        world_run_until(driver.wake_ms);
        latest_ms = world.wall_ms > latest_ms ? world.wall_ms : latest_ms;
    }
    return latest_ms;
}

/* ---- the calm ---- */

static bool schedules_decided_through(const struct core *core, uint64_t through_ms)
{
    size_t at = 0;
    for (const struct schedule *s; (s = idmap_next(&core->schedules.by_number, &at, NULL));)
        if (s->paused || s->through_ms < through_ms)
            return false;
    return true;
}

static bool is_cluster_idle(void)
{
    const struct core *core = broker_core();
    bool quiet = core && core_check_idle(core) && core->out == 0 && !core->grace_until;
    for (unsigned i = 0; i < world.plan.workers; i++)
        quiet = quiet && worker_is_idle(world.workers[i]);
    for (unsigned i = 0; i < world.plan.clients; i++)
        quiet = quiet && client_is_idle(world.clients[i]);
    return quiet && http_is_idle();
}

/* Stops the schedulers once every schedule has its verdicts up to `through_ms`. Returns true if
 * they were stopped already. */
static bool stop_schedulers_if_done(uint64_t through_ms)
{
    if (!world.schedulers[0] || !world.schedulers[0]->number)
        return true;
    if (!broker_core() || !schedules_decided_through(broker_core(), through_ms))
        return false;
    for (unsigned i = 0; i < SCHEDULERS && world.schedulers[i]; i++)
        process_stop(world.schedulers[i]);
    return false;
}

/* Has a client remove whatever holds jobs back, until the cluster is idle and empty in two rounds
 * in a row. Returns false if that takes too long. */
static bool unblock_and_run_until_idle(void)
{
    struct process *client = world.clients[0];
    uint64_t through_ms = world.wall_ms, round_ms = 1000 + world.plan.pace_ms;
    uint64_t limit_ms = world.now_ms + REST_MS + REST_PACES * world.plan.pace_ms;
    uint64_t busy_before_ms = bandwidth_busy_ms();
    for (unsigned quiet_rounds = 0; quiet_rounds < 2;) {
        if (world.now_ms > limit_ms + min_u64(bandwidth_busy_ms() - busy_before_ms, REST_BUSY_MS))
            return false;
        bool fired = stop_schedulers_if_done(through_ms);
        if (!client_has_requests(client)) {
            struct process *before = process_switch_to(client);
            if (!fired)
                schedules_resume_all(client);
            requests_unblock_jobs(client);
            process_switch_to(before);
        }
        world_run_until(world.now_ms + round_ms);
        quiet_rounds =
            fired && is_cluster_idle() && last_reply_showed_no_jobs() ? quiet_rounds + 1 : 0;
    }
    return true;
}

static void run_until_faults_end(void)
{
    while (world.now_ms <= world.faults_until_ms || !broker_core())
        world_run_until(world.faults_until_ms > world.now_ms ? world.faults_until_ms
                                                             : world.now_ms + 1);
}

/* Waits for the faults to end. If the wall clock has jumped, sets it past the latest time it has
 * shown, so that all jobs come due, and restarts the broker, which resets holds and rates. */
static void await_calm_and_advance_clock(uint64_t latest_wall_ms)
{
    run_until_faults_end();
    TRACE(world.broker, "--- the faults are over ---");
    if (!world.tally.faults[FAULT_broker_clock])
        return;
    shift_broker_wall_clock(
        (int64_t)(latest_wall_ms - min_u64(world.wall_ms, latest_wall_ms) + HOUR_MS));
    broker_crash();
    world_run_until(world.now_ms + 1);
    run_until_faults_end();
}

static void run_then_await_commits(uint64_t ms)
{
    world_run_until(world.now_ms + ms);
    for (unsigned i = 0; i < ALL_TIMES_MS && disk.count > 0; i++)
        world_run_until(world.now_ms + 1);
}

static void check_final_state(bool is_idle)
{
    run_then_await_commits(ALL_TIMES_MS);
    ORACLE(check_final_state, disk.store);
    check_broker_memory();
    progress_check_waste();
    if (!is_idle)
        fail_seed("simulator", "the cluster does not come to rest");
    MODEL(check_nothing_left, store_engine(disk.store));
}

/* Checks that the batches of jobs are gone a day later. The clocks leap there, since simulating
 * each second of a day would take longer than the rest of the seed. */
static void check_batches_expire(void)
{
    if (!USES(batches))
        return;
    if (world.model)
        world.model->batches_may_go = true;
    world.broker->clocks.monotonic_ms += (int64_t)(25 * HOUR_MS);
    shift_broker_wall_clock((int64_t)(25 * HOUR_MS));
    process_wake(world.broker, world.now_ms);
    run_then_await_commits(ALL_TIMES_MS);
    if (world.model)
        model_batches_check_gone(store_engine(disk.store));
}

/* ---- a seed ---- */

static void on_oracle_violation(const char *text)
{
    fail_seed("oracle", "%s", text);
}

static void on_model_violation(const char *text)
{
    fail_seed("model", "%s", text);
}

static void create_judges(void)
{
    if (world.checks.oracle)
        world.oracle =
            oracle_new(&(struct oracle_options){.now_ms = &world.now_ms,
                                                .restart_grace_ms = world.plan.restart_grace_ms,
                                                .max_silence_ms = world.plan.max_silence_ms,
                                                .wall_ms = &world.wall_ms,
                                                .forgets = world.plan.forgets,
                                                .on_violation = on_oracle_violation});
    if (!world.checks.model)
        return;
    world.model = calloc_or_fail(sizeof *world.model);
    model_init(world.model, on_model_violation, worker_each_run);
    world.model->workers = world.known_workers;
    world.model->disk_may_fill = world.plan.faults & FAULT_BIT(disk_full);
    world.model->history_jobs_max = world.plan.forgets ? FEW_JOBS : 0;
}

static void free_world(void)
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

void seed_run(uint64_t seed, struct checks checks)
{
    world = (struct world){.seed = seed, .checks = checks, .rng = {seed}};
    world.rng.state = rng_u64(&world.rng); /* or seeds would share parts of one random sequence */
    choose_plan(&world.plan);
    trace_plan();
    create_judges();
    brokers_init();
    /* Code that runs between turns, as when the oracle reads the store, sees the broker's
     * clocks. */
    process_switch_to(world.broker);
    disk_init();
    workers_init();
    clients_init();
    schedulers_init();
    http_init();
    submits_init();
    requests_init();
    schedules_work_init();
    sockets_init();
    bandwidth_init();
    progress_init();
    if (USES(slow_links))
        progress_run_load();
    if (USES(max_silence) && chance(30))
        kill_worker_and_check_lapse();
    await_calm_and_advance_clock(run_fault_phase());
    progress_begin_calm();
    check_final_state(unblock_and_run_until_idle());
    check_batches_expire();
    world.tally.seeds = 1;
    world.tally.virtual_ms = world.now_ms;
    free_world();
}
