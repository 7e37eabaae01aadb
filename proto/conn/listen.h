/* listen.h: a plain TCP socket that others connect to. */
#ifndef PROTO_CONN_LISTEN_H
#define PROTO_CONN_LISTEN_H

#include <stddef.h>
#include <sys/socket.h>

#include "proto/base/err.h"

typedef int listen_check_fn(void *user, const struct sockaddr *address, char *why, size_t why_size);

struct listen_options {
    const char *address;    /* HOST:PORT, [IPV6]:PORT or *:PORT; with port * or 0, any free one */
    const char *flag;       /* the option that sets it, for messages */
    const char *scheme;     /* of the URL */
    listen_check_fn *check; /* may refuse the address before it is bound; or NULL */
    void *user;
    int inherited_fd; /* a socket that already listens at the address, or 0 */
};

/* Opens a listening socket that does not block. Returns 0 with the socket and its URL, or
 * MUSTER_EINVAL, MUSTER_EINUSE, MUSTER_ENOTFOUND (not this host's address) or MUSTER_EIO with
 * `why`. */
int listen_at(const struct listen_options *o, int *ret_fd, char *ret_url, size_t url_size,
              char *why, size_t why_size) MUSTER_MUSTCHECK;
/* Returns what listen_at() would, but opens nothing, and accepts a port that is in use. */
int listen_check(const struct listen_options *o, char *why, size_t why_size) MUSTER_MUSTCHECK;

#endif
