/* bind_addresses.h: where to bind an endpoint. "*", a host name and an interface stand for all of
 * their addresses. */
#ifndef BROKER_NET_BIND_ADDRESSES_H
#define BROKER_NET_BIND_ADDRESSES_H

#include "proto/conn/dns_lookup.h"

/* Returns endpoints with numeric addresses, or ipc://; the port may still be "*". *ret_named: the
 * endpoint has a host name, with which others can find an address that they can reach. May wait for
 * a name server. MUSTER_EIO with `why`. */
int bind_addresses_find(const char *endpoint, struct addresses *ret, bool *ret_named, char *why,
                        size_t why_size) MUSTER_MUSTCHECK;

#endif
