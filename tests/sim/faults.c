/* faults.c: a function for each fault. Each gets the process to hit and the duration of the fault,
 * and returns false if the fault cannot happen now. */
#include "tests/sim/faults.h"

#include "tests/sim/broker.h"
#include "tests/sim/disk.h"
#include "tests/sim/network.h"
#include "tests/sim/trace.h"
#include "tests/sim/work.h"
#include "tests/sim/worker.h"

#define HOUR_MS        3600000
#define OUTAGE_MOST_MS 8000 /* the fence polls every 20 ms, so long outages are slow to run */

static void extend_fault(uint64_t *until_ms, uint64_t ms)
{
    if (*until_ms < world.now_ms + ms)
        *until_ms = world_extend_fault_time(ms);
}

/* ---- the network ---- */

static bool delay_frames(struct process *p, uint64_t ms)
{
    extend_fault(&p->slow_until_ms, ms);
    return true;
}

/* Only the current connection stalls. A new one works meanwhile, and its frames overtake those of
 * the old one. */
static bool stall_connection(struct process *p, uint64_t ms)
{
    if (p->connection)
        extend_fault(chance(70) ? &p->connection->up_ms : &p->connection->down_ms, ms);
    return p->connection;
}

static bool reset_connection(struct process *p, uint64_t ms)
{
    (void)ms;
    if (p->connection)
        network_reset(p->connection);
    return p->connection;
}

static bool fill_socket(struct process *p, uint64_t ms)
{
    if (p->connection)
        extend_fault(&p->connection->full_until_ms, ms);
    return p->connection;
}

static bool start_duplicating_frames(struct process *p, uint64_t ms)
{
    extend_fault(&p->repeats_until_ms, ms);
    return true;
}

static bool cut_traffic_to_broker(struct process *p, uint64_t ms)
{
    extend_fault(&p->cut_up_until_ms, ms);
    return true;
}

static bool cut_traffic_from_broker(struct process *p, uint64_t ms)
{
    extend_fault(&p->cut_down_until_ms, ms);
    return true;
}

static bool cut_both_ways(struct process *p, uint64_t ms)
{
    return cut_traffic_to_broker(p, ms) && cut_traffic_from_broker(p, ms);
}

/* ---- peers ---- */

static bool crash_peer(struct process *p, uint64_t ms)
{
    network_disconnect(p);
    process_stop(p);
    process_start_after(p, ms);
    return true;
}

static bool pause_process(struct process *p, uint64_t ms)
{
    extend_fault(&p->paused_until_ms, ms);
    return true;
}

/* The machine sleeps, and its monotonic clock stands still. */
static void apply_suspend_to_clocks(struct process *p, uint64_t ms)
{
    p->clocks.monotonic_ms -= (int64_t)ms;
    p->clocks.slept_ms += ms;
}

/* Peers read only their monotonic clock. That clock either leaps ahead, as when a virtual machine
 * is moved, or stands still during a suspend. */
static bool jump_monotonic_clock_or_suspend(struct process *p, uint64_t ms)
{
    if (process_is_paused(p))
        return false;
    if (chance(50)) {
        p->clocks.monotonic_ms += (int64_t)ms;
    } else {
        extend_fault(&p->paused_until_ms, ms);
        apply_suspend_to_clocks(p, ms);
    }
    process_wake(p, world.now_ms);
    return true;
}

static bool make_job_starts_fail(struct process *p, uint64_t ms)
{
    worker_make_starts_fail(p, ms);
    return true;
}

/* A backlog gives the broker enough runs to compare this worker with the others. */
static bool make_runs_fail(struct process *p, uint64_t ms)
{
    struct process *client = world.clients[0];
    worker_make_runs_fail(p, ms + BACKLOG_JOBS * world.plan.job_ms);
    if (!process_is_awake(client))
        return true;
    struct process *before = process_switch_to(client);
    submit_backlog(client);
    process_switch_to(before);
    return true;
}

/* The worker stays cut off while the workers that take over its jobs crash. So it comes back with
 * results for jobs whose later runs have been lost, too. */
static bool isolate_worker_and_crash_successors(struct process *p, uint64_t ms)
{
    ms += MAX_LOSSES * (world.plan.lease_ms + world.plan.pace_ms);
    for (unsigned i = 0; i < world.plan.workers; i++)
        extend_fault(&world.workers[i]->fragile_until_ms, ms);
    return cut_traffic_to_broker(p, ms);
}

/* ---- the broker ---- */

/* The broker crashes either at once, or when its next commit is durable but not yet reported. */
static bool crash_broker(struct process *p, uint64_t ms)
{
    (void)p;
    (void)ms;
    if (chance(50))
        broker_crash();
    else
        disk.mishap = MISHAP_CRASH;
    return true;
}

static bool pause_broker(struct process *p, uint64_t ms)
{
    (void)p;
    broker_pause(ms);
    return true;
}

void shift_broker_wall_clock(int64_t by_ms)
{
    world.broker->clocks.wall_ms += by_ms;
    world.wall_ms = process_wall_ms(world.broker);
    if (world.oracle)
        oracle_on_wall_clock_jump(world.oracle);
    if (world.model)
        world.model->clock_set = true;
}

static bool jump_wall_clock_or_suspend(struct process *p, uint64_t ms)
{
    if (chance(70) || process_is_paused(p) || !broker_unused_standby()) {
        shift_broker_wall_clock((int64_t)random_ms(HOUR_MS) * (chance(50) ? 1 : -1));
        return true;
    }
    broker_pause(ms);
    apply_suspend_to_clocks(p, ms);
    shift_broker_wall_clock(0); /* tells the judges that the two clocks have moved apart */
    return true;
}

/* ---- the store ---- */

static bool slow_down_commits(struct process *p, uint64_t ms)
{
    (void)p;
    extend_fault(&disk.slow_until_ms, ms);
    return true;
}

static bool fail_next_commit(struct process *p, uint64_t ms)
{
    (void)p;
    (void)ms;
    disk.mishap = MISHAP_IO_ERROR;
    return true;
}

/* A commit is slow and then fails. Nothing that the broker has sent meanwhile may depend on that
 * commit. */
static bool delay_and_fail_commit(struct process *p, uint64_t ms)
{
    return slow_down_commits(p, ms) && fail_next_commit(p, ms);
}

/* Either the store sees beforehand that the disk is full, or a write fails in the middle of a
 * commit. */
static bool fill_disk(struct process *p, uint64_t ms)
{
    (void)p;
    if (chance(50))
        extend_fault(&disk.full_until_ms, ms);
    else
        disk.mishap = MISHAP_NO_SPACE;
    return true;
}

static bool cut_off_database(struct process *p, uint64_t ms)
{
    (void)p;
    broker_cut_off_from_database(ms % OUTAGE_MOST_MS);
    return true;
}

/* Keeps the active broker from renewing its lease, by calling `silence`, and starts the standby
 * when the lease has run out. The old broker stays alive. */
static bool force_takeover(void (*silence)(uint64_t ms), uint64_t ms)
{
    struct process *standby = broker_unused_standby();
    if (!standby || process_is_paused(world.broker)) /* the standby would inherit a stopped clock */
        return false;
    uint64_t after_ms = SILENCE_MS + random_below(500);
    silence(after_ms + 1 + ms);
    process_start_after(standby, after_ms);
    return true;
}

static bool pause_and_fail_over(struct process *p, uint64_t ms)
{
    (void)p;
    return force_takeover(broker_pause, ms);
}

static bool cut_off_and_fail_over(struct process *p, uint64_t ms)
{
    (void)p;
    return force_takeover(broker_cut_off_from_database, ms % OUTAGE_MOST_MS);
}

/* ---- choosing a fault and its victim ---- */

enum victim { VICTIM_WORKER, VICTIM_CLIENT, VICTIM_SCHEDULER, VICTIM_PEER, VICTIM_BROKER };

static const struct {
    const char *name;
    enum victim victim;
    bool (*inject)(struct process *p, uint64_t ms);
} faults[FAULT_KINDS] = {
#define FAULT(name, victim, inject, text) {#name, VICTIM_##victim, inject},
#include "tests/sim/faults.def"
};

static struct process *choose_victim(enum victim victim)
{
    if (victim == VICTIM_PEER)
        victim = chance(50) ? VICTIM_WORKER : random_index(USES(schedules) ? 3 : 2);
    if (victim == VICTIM_WORKER)
        return world.workers[random_index(world.plan.workers)];
    if (victim == VICTIM_CLIENT)
        return world.clients[random_index(world.plan.clients)];
    if (victim == VICTIM_SCHEDULER)
        return world.schedulers[world.schedulers[1] ? random_index(SCHEDULERS) : 0];
    return world.broker;
}

void inject_fault(void)
{
    unsigned kind = random_index(FAULT_KINDS);
    while (!(world.plan.faults >> kind & 1))
        kind = random_index(FAULT_KINDS);
    struct process *p = choose_victim(faults[kind].victim);
    uint64_t ms = 1 + random_ms(2 * world.plan.lease_ms);
    if (!p || !p->number || !faults[kind].inject(p, ms))
        return;
    TRACE(p, "FAULT %s (%.3f s)", faults[kind].name, (double)ms / 1000);
    world.tally.faults[kind]++;
}
