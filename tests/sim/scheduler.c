/* scheduler.c: the real session and agenda of `muster scheduler`, on the client library. There is
 * no file of schedules; work_schedules.c creates them with requests. */
#include "tests/sim/scheduler.h"

#include "client/scheduler/session.h"
#include "tests/sim/library.h"
#include "tests/sim/system.h"
#include "tests/sim/world.h"

struct host {
    struct process process;
    struct library library;
    struct zones *zones;
    struct session session;
};

static struct host hosts[SCHEDULERS];
static uint64_t wanted_ms; /* how long the session would have waited */

static void record_wanted_wait(uint64_t ms)
{
    wanted_ms = ms;
}

/* A turn of the session sends, waits and then reads. So the session gets two turns, and the second
 * acts on what the first has read. */
static uint64_t run_turn(struct process *p)
{
    struct host *h = CONTAINER_OF(p, struct host, process);
    system_wait = record_wanted_wait;
    uint64_t deadline_ms = library_run_until_asleep(&h->library);
    session_turn(&h->session, NEVER);
    session_turn(&h->session, NEVER);
    if (!h->library.inside->asleep)
        deadline_ms = library_run_until_asleep(&h->library);
    if (h->session.failed)
        fail_seed("simulator", "%s gives up: %s", p->name, err_text(h->session.failed));
    return min_u64(deadline_ms, process_now_ms(p) + wanted_ms);
}

static void start_scheduler(struct process *p)
{
    struct host *h = CONTAINER_OF(p, struct host, process);
    library_create_client(&h->library);
    if (zones_new(&h->zones, NULL) != 0 ||
        session_init(&h->session, h->library.handle, -1, h->zones) != 0)
        fail_seed("simulator", "out of memory");
    h->session.broker = "its address";
    h->session.firing = true;
}

static void stop_scheduler(struct process *p)
{
    struct host *h = CONTAINER_OF(p, struct host, process);
    session_fini(&h->session);
    (void)muster_client_destroy(&h->library.handle);
    zones_free(h->zones);
}

void schedulers_init(void)
{
    static const struct program program = {start_scheduler, run_turn, stop_scheduler};
    for (unsigned i = 0, count = USES(schedules) ? 1 + random_index(SCHEDULERS) : 0; i < count;
         i++) {
        world.schedulers[i] = world_add_process(&hosts[i].process, &program, "scheduler", i + 1);
        process_start_after(world.schedulers[i], random_ms(world.plan.pace_ms));
    }
}
