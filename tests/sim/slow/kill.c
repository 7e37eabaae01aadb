/* kill.c: kills a worker of a healthy cluster, at any moment between two heartbeats. */
#include "tests/sim/slow/kill.h"

#include "broker/core/state.h"
#include "tests/sim/broker.h"
#include "tests/sim/client.h"
#include "tests/sim/trace.h"

#define JOB_LEASES 100 /* the job is very likely to last until the kill */

static bool has_jobs(unsigned worker)
{
    const struct session *s = session_find(broker_core(), world.known_workers[worker].session);
    return s && s->out > 0;
}

static void submit_plain_job(struct process *client)
{
    struct new_job job = {.kind = kind_names[0], .options = job_options_none};
    char why[JOB_OPTION_WHY_SIZE];
    if (job_option_set(&job.options, JOB_OPTION_queue, queue_names[0], why) != 0)
        fail_seed("simulator", "the name of a queue is not valid: %s", why);
    struct process *before = process_switch_to(client);
    (void)client_submit_job(client, &job, 0, NO_NAME);
    process_switch_to(before);
}

static void begin_long_job(void)
{
    const struct seed_plan plan = world.plan;
    world.plan.features &= ~FEATURE_BIT(steps);
    world.plan.job_ms = JOB_LEASES * plan.lease_ms;
    world.plan.large_results = 0;
    world_run_until(world.now_ms + plan.pace_ms);
    submit_plain_job(world.clients[0]);
    world_run_until(world.now_ms + plan.pace_ms + random_below(plan.lease_ms));
    world.plan = plan;
}

static void kill_and_await_lapse(unsigned worker)
{
    struct process *p = world.workers[worker];
    TRACE(p, "is killed");
    process_stop(p);
    world_run_until(world.now_ms + world.plan.network_ms + world.plan.lease_ms + 1);
    if (has_jobs(worker))
        fail_seed("simulator", "a killed worker is replaced within the lease: %s still has its job",
                  p->name);
    process_start_after(p, 0);
}

void kill_worker_and_check_lapse(void)
{
    unsigned worker = 0;
    world.calm = true;
    begin_long_job();
    while (worker < world.plan.workers && !has_jobs(worker))
        worker++;
    if (worker < world.plan.workers)
        kill_and_await_lapse(worker);
    world.calm = false;
}
