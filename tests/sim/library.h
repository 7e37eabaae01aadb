/* library.h: the client library, for clients and schedulers. */
#ifndef TESTS_SIM_LIBRARY_H
#define TESTS_SIM_LIBRARY_H

#include "client/lib/client.h"

/* A handle of the library, and the state behind it, whose thread is the simulator's. */
struct library {
    muster_client_t *handle;
    struct client *inside;
};

void library_open(struct library *l);
/* Does what its thread would do now, and returns its deadline. */
uint64_t library_turn(struct library *l);

#endif
