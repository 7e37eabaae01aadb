/* listen.h: the socket that clients connect to. */
#ifndef CLIENT_WEB_HTTP_LISTEN_H
#define CLIENT_WEB_HTTP_LISTEN_H

#include <stddef.h>
#include <sys/socket.h>

#include "proto/base/err.h"

struct web;

typedef int listen_check_fn(struct web *w, const struct sockaddr *address, char *why,
                            size_t why_size);

/* Listens at HOST:PORT, [IPV6]:PORT or *:PORT; with port *, at any free one. Calls `may` first.
 * Returns 0 and the URL for browsers, or MUSTER_EINVAL or MUSTER_EIO with `why`. */
int listen_at(const char *address, listen_check_fn *may, struct web *w, int *ret_fd, char *ret_url,
              size_t url_size, char *why, size_t why_size) MUSTER_MUSTCHECK;

#endif
