/* relay.h: passes on a child's output, line by line. If nobody reads it, the child has to wait, but
 * this process does not. */
#ifndef CLIENT_CLI_UP_RELAY_H
#define CLIENT_CLI_UP_RELAY_H

#include <limits.h>
#include <poll.h>

#include "proto/base/slice.h"

struct relay {
    int from; /* the child's pipe, which the relay owns, or -1 */
    int to;
    size_t len;
    bool blocked;         /* a line waits for room in `to` */
    char bytes[PIPE_BUF]; /* longer lines are passed on in pieces */
};

/* Gets a line with its newline, and returns what to write instead, at most PIPE_BUF bytes. If the
 * output has no room for that, the filter gets the same line again later. */
typedef struct slice relay_filter_fn(void *user, struct slice line);

/* Returns the event to poll for before the next relay_forward_available(). */
struct pollfd relay_pollfd(const struct relay *r);
/* Passes on some of what has arrived. */
void relay_forward_available(struct relay *r, relay_filter_fn *filter, void *user);
/* After the child has exited, passes on the rest of its output and closes the pipe. What cannot be
 * written within a moment is dropped. */
void relay_drain_and_close(struct relay *r, relay_filter_fn *filter, void *user);

#endif
