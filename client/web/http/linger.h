/* linger.h: handles clients that were answered before they had sent everything. Closing such a
 * connection resets it, and the client may lose the answer, since most programs send everything
 * before they read. So what they still send is read and dropped for a while. */
#ifndef CLIENT_WEB_HTTP_LINGER_H
#define CLIENT_WEB_HTTP_LINGER_H

#include <stddef.h>
#include <stdint.h>

#include "proto/base/err.h"
#include "proto/base/list.h"

struct lingering {
    struct list clients; /* oldest first */
    size_t count;
    int fd; /* readable when linger_drain_sockets() has something to do */
};

/* Returns 0, or MUSTER_EIO if there are too many open files. */
int linger_init(struct lingering *l) MUSTER_MUSTCHECK;
void linger_fini(struct lingering *l);
/* Starts to drain a connection whose answer has been written. The caller must then close its own
 * `fd`. */
void linger_add(struct lingering *l, int fd);
/* Reads and drops what clients have sent, and closes the connections that have ended. */
void linger_drain_sockets(struct lingering *l);
/* Closes the connections that have been drained for long enough. */
void linger_close_expired(struct lingering *l, uint64_t now_ms);

#endif
