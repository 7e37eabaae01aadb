/* bind_check.h: finds out whether endpoints could be bound, without listening on them. */
#ifndef BROKER_NET_BIND_CHECK_H
#define BROKER_NET_BIND_CHECK_H

#include "proto/conn/dns_lookup.h"

/* Returns 0 if the endpoint can be bound now. MUSTER_EBUSY means that it is in use, and
 * MUSTER_ENOTFOUND that it is not an address of this machine; both may change. MUSTER_EIO means
 * that a person has to act. Sets `why` on an error, and `ret` always. May wait for a name
 * server. */
int bind_check(const char *endpoint, struct addresses *ret, char *why,
               size_t why_size) MUSTER_MUSTCHECK;
/* Whether a socket at one of these results of bind_check() would keep a socket from the other. */
bool bind_check_overlap(const struct addresses *a, const struct addresses *b);

#endif
