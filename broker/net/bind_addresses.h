/* bind_addresses.h: finds the addresses to bind for an endpoint. "*", a host name and an interface
 * stand for all of their addresses. */
#ifndef BROKER_NET_BIND_ADDRESSES_H
#define BROKER_NET_BIND_ADDRESSES_H

#include "proto/conn/dns_lookup.h"

/* Fills `ret` with endpoints that have numeric addresses, or with the ipc:// endpoint; the port may
 * still be "*". *ret_named is true if the endpoint has a host name, which peers can resolve
 * themselves. May wait for a name server. Returns 0, or MUSTER_EIO with `why`. */
int bind_addresses_find(const char *endpoint, struct addresses *ret, bool *ret_named, char *why,
                        size_t why_size) MUSTER_MUSTCHECK;
/* Whether this errno of bind() means that the machine does not have the address. Host names may
 * have addresses of a family that it does not use at the moment. */
bool bind_address_is_missing(int error);

#endif
