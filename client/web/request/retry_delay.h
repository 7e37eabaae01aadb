/* retry_delay.h: lets a request ask the broker again after a short time. */
#ifndef CLIENT_WEB_REQUEST_RETRY_DELAY_H
#define CLIENT_WEB_REQUEST_RETRY_DELAY_H

#include "client/web/request/pending.h"

struct retry_delay {
    struct pending pending;
    uint64_t ms, until_ms; /* the last pause; the limit for all of them, 0: there was none */
    void (*again)(struct request *r); /* set by the caller, like `over` */
    /* --timeout has passed, or this server is shutting down (MUSTER_ESHUTDOWN). */
    void (*over)(struct request *r, int error);
};

/* Calls `again` after a pause, which is longer each time, until --timeout has passed. */
void retry_delay_wait(struct retry_delay *p, struct request *r);
/* After progress: the next pause is short, and the timeout starts again. */
void retry_delay_reset(struct retry_delay *p);

#endif
