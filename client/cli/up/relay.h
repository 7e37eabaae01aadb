/* relay.h: passes on a child's output, line by line. If nobody reads it, the child has to wait, but
 * this process does not. */
#ifndef CLIENT_CLI_UP_RELAY_H
#define CLIENT_CLI_UP_RELAY_H

#include <limits.h>
#include <poll.h>

#include "proto/base/slice.h"

struct relay {
    int from; /* the pipe, which the relay owns; -1: none */
    int to;
    size_t len;
    bool blocked;         /* a line waits for room in `to` */
    char bytes[PIPE_BUF]; /* longer lines are passed on in pieces */
};

/* Gets a line with its end, and returns what to write instead, at most PIPE_BUF bytes. If there is
 * no room for that, it gets the line again later. */
typedef struct slice relay_filter_fn(void *user, struct slice line);

/* What to wait for before the next relay_run(). */
struct pollfd relay_poll(const struct relay *r);
/* Passes on some of what has arrived. */
void relay_run(struct relay *r, relay_filter_fn *filter, void *user);
/* After the child's end: passes on the rest, as far as it is read soon, and closes the pipe. */
void relay_end(struct relay *r, relay_filter_fn *filter, void *user);

#endif
