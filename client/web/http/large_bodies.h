/* large_bodies.h: makes large request bodies take turns, so that a burst of them does not fill the
 * memory. A body that has to wait stays unread, and TCP holds its sender back. */
#ifndef CLIENT_WEB_HTTP_LARGE_BODIES_H
#define CLIENT_WEB_HTTP_LARGE_BODIES_H

#include "client/web/http/http.h"

struct large_bodies {
    struct list line;     /* in order of arrival */
    uint64_t wait_max_ms; /* how long a body may wait in total */
};

/* A request's place in the line. It starts as zeros, apart from `request`. */
struct body_turn {
    struct request *request;
    enum { TURN_NOT_NEEDED, TURN_RUNS, TURN_WAITS, TURN_OVER } state;
    struct list link;   /* in the line, while the turn runs or waits */
    size_t bytes;       /* of the body that are in memory */
    uint64_t until_ms;  /* when a running turn ends, unless the server is behind */
    uint64_t paused_ms; /* when the current wait began */
    uint64_t waited_ms; /* the sum of the earlier waits */
};

/* Whether the body may grow to `bytes` now. If not, the caller must suspend the request, which is
 * resumed when its turn comes. */
bool large_bodies_may_read(struct large_bodies *l, struct body_turn *t, size_t bytes);
/* Call when the body is complete. The request keeps its turn while it is being handled. */
void large_bodies_extend_turn(struct body_turn *t);
/* Call when the body has been freed. */
void large_bodies_end_turn(struct large_bodies *l, struct body_turn *t);
/* Call regularly: ends the turns whose time is up, and calls `refuse` for the requests that have
 * waited too long. */
void large_bodies_tick(struct large_bodies *l, uint64_t now_ms, void (*refuse)(struct request *r));

#endif
