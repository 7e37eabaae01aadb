/* endpoint.h: who can reach an endpoint that the broker binds. */
#ifndef BROKER_RUN_CONFIG_ENDPOINT_H
#define BROKER_RUN_CONFIG_ENDPOINT_H

#include <stdbool.h>
#include <stddef.h>

#include "proto/base/err.h"

/* Returns 0, with *ret_local true for loopback addresses and ipc, which only this machine can
 * reach; MUSTER_EINVAL with `why` if it is not an endpoint. Names and interfaces are not looked up
 * and count as reachable by others. */
int endpoint_check(const char *endpoint, bool *ret_local, char *why,
                   size_t why_size) MUSTER_MUSTCHECK;

#endif
