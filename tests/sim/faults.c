/* faults.c: a function for each fault. It gets its victim and a time that it may last, and returns
 * false if it cannot happen now. */
#include "tests/sim/faults.h"

#include "tests/sim/broker.h"
#include "tests/sim/disk.h"
#include "tests/sim/network.h"
#include "tests/sim/trace.h"
#include "tests/sim/worker.h"

#define HOUR_MS        3600000
#define OUTAGE_MOST_MS 8000 /* the fence looks every 20 ms, so long ones are costly */

static void extend(uint64_t *until_ms, uint64_t ms)
{
    if (*until_ms < world.now_ms + ms)
        *until_ms = world_trouble(ms);
}

/* ---- the network ---- */

static bool delay_frames(struct process *p, uint64_t ms)
{
    extend(&p->slow_until_ms, ms);
    return true;
}

/* A new connection works meanwhile, and overtakes this one. */
static bool stall_connection(struct process *p, uint64_t ms)
{
    if (p->connection)
        extend(chance(70) ? &p->connection->up_ms : &p->connection->down_ms, ms);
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
        extend(&p->connection->full_until_ms, ms);
    return p->connection;
}

static bool repeat_frames(struct process *p, uint64_t ms)
{
    extend(&p->repeats_until_ms, ms);
    return true;
}

static bool cut_up(struct process *p, uint64_t ms)
{
    extend(&p->cut_up_until_ms, ms);
    return true;
}

static bool cut_down(struct process *p, uint64_t ms)
{
    extend(&p->cut_down_until_ms, ms);
    return true;
}

static bool cut_both(struct process *p, uint64_t ms)
{
    return cut_up(p, ms) && cut_down(p, ms);
}

/* ---- peers ---- */

static bool crash(struct process *p, uint64_t ms)
{
    network_leave(p);
    process_stop(p);
    process_start(p, ms);
    return true;
}

static bool pause_process(struct process *p, uint64_t ms)
{
    extend(&p->paused_until_ms, ms);
    return true;
}

/* The machine sleeps, and its monotonic clock stands still. */
static void suspend(struct process *p, uint64_t ms)
{
    p->clocks.monotonic_ms -= (int64_t)ms;
    p->clocks.slept_ms += ms;
}

/* Peers read only their monotonic clock. It leaps, as when a virtual machine moves, or stands. */
static bool jump_clock(struct process *p, uint64_t ms)
{
    if (process_paused(p))
        return false;
    if (chance(50)) {
        p->clocks.monotonic_ms += (int64_t)ms;
    } else {
        extend(&p->paused_until_ms, ms);
        suspend(p, ms);
    }
    process_wake(p, world.now_ms);
    return true;
}

static bool break_host(struct process *p, uint64_t ms)
{
    worker_break_host(p, ms);
    return true;
}

/* It comes back with results for jobs whose next runs have been lost, too. */
static bool crash_heirs(struct process *p, uint64_t ms)
{
    ms += MAX_LOSSES * (world.plan.lease_ms + world.plan.pace_ms);
    for (unsigned i = 0; i < world.plan.workers; i++)
        extend(&world.workers[i]->fragile_until_ms, ms);
    return cut_up(p, ms);
}

/* ---- the broker ---- */

/* At once, or when the next commit is durable and nobody knows yet. */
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

void set_wall_clock(int64_t by_ms)
{
    world.broker->clocks.wall_ms += by_ms;
    world.wall_ms = process_wall_ms(world.broker);
    if (world.oracle)
        oracle_clock_set(world.oracle);
    if (world.model)
        world.model->clock_set = true;
}

static bool jump_broker_clock(struct process *p, uint64_t ms)
{
    if (chance(70) || process_paused(p) || !broker_standby()) {
        set_wall_clock((int64_t)some_ms(HOUR_MS) * (chance(50) ? 1 : -1));
        return true;
    }
    broker_pause(ms);
    suspend(p, ms);
    set_wall_clock(0); /* it leaps against the monotonic one */
    return true;
}

/* ---- the store ---- */

static bool slow_commits(struct process *p, uint64_t ms)
{
    (void)p;
    extend(&disk.slow_until_ms, ms);
    return true;
}

static bool fail_commit(struct process *p, uint64_t ms)
{
    (void)p;
    (void)ms;
    disk.mishap = MISHAP_IO_ERROR;
    return true;
}

/* Whatever was sent meanwhile must not depend on it. */
static bool hang_commit(struct process *p, uint64_t ms)
{
    return slow_commits(p, ms) && fail_commit(p, ms);
}

/* The store sees it coming, or runs into it in the middle of a commit. */
static bool fill_disk(struct process *p, uint64_t ms)
{
    (void)p;
    if (chance(50))
        extend(&disk.full_until_ms, ms);
    else
        disk.mishap = MISHAP_NO_SPACE;
    return true;
}

static bool lose_database(struct process *p, uint64_t ms)
{
    (void)p;
    broker_cut_off(ms % OUTAGE_MOST_MS);
    return true;
}

/* The standby starts when the beat has been silent for long enough, and the old broker lives. */
static bool take_over(void (*silence)(uint64_t ms), uint64_t ms)
{
    struct process *standby = broker_standby();
    if (!standby || process_paused(world.broker)) /* it would inherit a clock that stands */
        return false;
    uint64_t after_ms = SILENCE_MS + below(500);
    silence(after_ms + 1 + ms);
    process_start(standby, after_ms);
    return true;
}

static bool take_over_paused(struct process *p, uint64_t ms)
{
    (void)p;
    return take_over(broker_pause, ms);
}

static bool take_over_cut_off(struct process *p, uint64_t ms)
{
    (void)p;
    return take_over(broker_cut_off, ms % OUTAGE_MOST_MS);
}

/* ---- which, and whom ---- */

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
        victim = chance(50) ? VICTIM_WORKER : one_of(USES(schedules) ? 3 : 2);
    if (victim == VICTIM_WORKER)
        return world.workers[one_of(world.plan.workers)];
    if (victim == VICTIM_CLIENT)
        return world.clients[one_of(world.plan.clients)];
    if (victim == VICTIM_SCHEDULER)
        return world.schedulers[world.schedulers[1] ? one_of(SCHEDULERS) : 0];
    return world.broker;
}

void inject_fault(void)
{
    unsigned kind = one_of(FAULT_KINDS);
    while (!(world.plan.faults >> kind & 1))
        kind = one_of(FAULT_KINDS);
    struct process *p = choose_victim(faults[kind].victim);
    uint64_t ms = 1 + some_ms(2 * world.plan.lease_ms);
    if (!p || !p->number || !faults[kind].inject(p, ms))
        return;
    TRACE(p, "FAULT %s (%.3f s)", faults[kind].name, (double)ms / 1000);
    world.tally.faults[kind]++;
}
