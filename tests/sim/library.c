/* library.c: does the work of the client library's I/O thread, one turn at a time. */
#include "tests/sim/library.h"

#include "tests/sim/system.h"
#include "tests/sim/world.h"

void library_create_client(struct library *l)
{
    static const char *const brokers[] = {MUSTER_DEFAULT_BROKER}; /* network.c takes no address */
    const struct muster_client_options options = {
        .brokers = brokers, .broker_count = 1, .batch = chance(30) ? 2 : 0};
    char why[256];
    world.running->clocks.monotonic_ms = 1 + (int64_t)random_below(1u << 30);
    if (muster_client_new(&options, &l->handle, why, sizeof why) != 0)
        fail_seed("simulator", "there is no client: %s", why);
    l->inside = system_new_client;
}

uint64_t library_run_until_asleep(struct library *l)
{
    route_receive(&l->inside->routes[0]);
    do
        (void)client_io_turn(l->inside);
    while (!l->inside->asleep);
    if (l->inside->failed)
        fail_seed("simulator", "the broker refuses %s: %s", world.running->name,
                  err_text(l->inside->failed));
    return client_io_deadline(l->inside);
}
