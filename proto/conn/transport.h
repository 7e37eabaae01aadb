/* transport.h: what all our TCP connections need, on both sides. */
#ifndef PROTO_CONN_TRANSPORT_H
#define PROTO_CONN_TRANSPORT_H

#include <stddef.h>
#include <zmq.h>

#include "proto/base/err.h"

/* Creates a libzmq context with running threads. libzmq aborts the process if there are no
 * descriptors for them, so this returns NULL if too few are left. */
void *transport_context(void);
/* Like err_text(), but explains a MUSTER_EIO that was caused by a lack of descriptors. Call this
 * directly after the error, since it reads errno. */
const char *transport_error_text(int error);

struct transport_option {
    int option, value;
};

/* Sets these options, and those for TCP: a connection whose other end is gone is closed after 45 s,
 * whether or not it is idle. Returns 0, or MUSTER_EIO with errno. */
int transport_set_options(void *socket, const struct transport_option *options,
                          size_t count) MUSTER_MUSTCHECK;
/* Call this each time before the socket binds or connects; it selects IPv6 or IPv4. The endpoint
 * must have an address, not a name. */
int transport_set_ip_family(void *socket, const char *endpoint) MUSTER_MUSTCHECK;

#define TRANSPORT_POLL_MAX 520 /* items: two for each broker, and a few more */
/* Like zmq_poll() for ZMQ_POLLIN, with about half of its system calls. May return 0 before the time
 * is up. */
int transport_poll(zmq_pollitem_t *items, int count, long timeout_ms);

#endif
