/* library.h: the client library, for clients and schedulers. */
#ifndef TESTS_SIM_LIBRARY_H
#define TESTS_SIM_LIBRARY_H

#include "client/lib/client.h"

/* A handle of the client library and its internal state. The simulator stands in for its I/O
 * thread. */
struct library {
    muster_client_t *handle;
    struct client *inside;
};

void library_create_client(struct library *l);
/* Does what the library's I/O thread would do now, and returns when that thread would wake next. */
uint64_t library_run_until_asleep(struct library *l);

#endif
