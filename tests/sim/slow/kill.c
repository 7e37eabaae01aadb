/* kill.c: kills a worker of a healthy cluster, at any moment between two heartbeats. */
#include "tests/sim/slow/kill.h"

#include "broker/core/state.h"
#include "tests/sim/broker.h"
#include "tests/sim/trace.h"

void kill_worker_and_check_lapse(void)
{
    const struct seed_plan *plan = &world.plan;
    unsigned index = random_index(plan->workers);
    struct process *worker = world.workers[index];
    world.calm = true;
    world_run_until(world.now_ms + plan->pace_ms + random_below(plan->lease_ms));
    TRACE(worker, "is killed");
    process_stop(worker);
    world_run_until(world.now_ms + plan->network_ms + plan->commit_ms + plan->lease_ms + 1);
    const struct session *s = session_find(broker_core(), world.known_workers[index].session);
    if (s && s->state != SESSION_LAPSED)
        fail_seed("simulator",
                  "a killed worker is replaced within the lease: %s still has its session",
                  worker->name);
    process_start_after(worker, 0);
    world.calm = false;
}
