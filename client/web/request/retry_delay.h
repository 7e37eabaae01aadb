/* retry_delay.h: lets a request ask the broker again after a short time. */
#ifndef CLIENT_WEB_REQUEST_RETRY_DELAY_H
#define CLIENT_WEB_REQUEST_RETRY_DELAY_H

#include "client/web/request/pending.h"

struct retry_delay {
    struct pending pending;
    /* The length of the last pause, and the deadline for all retries; 0: no pause yet. */
    uint64_t ms, until_ms;
    void (*again)(struct request *r); /* set by the caller, like `over` */
    /* Called instead of `again` when --timeout has passed (MUSTER_EBUSY), or this server is
     * shutting down (MUSTER_ESHUTDOWN). */
    void (*over)(struct request *r, int error);
};

/* Calls `again` after a pause, which is longer each time, until --timeout has passed. */
void retry_delay_schedule_retry(struct retry_delay *p, struct request *r);
/* Call after progress: the next pause is short again, and the timeout starts anew. */
void retry_delay_reset(struct retry_delay *p);

#endif
