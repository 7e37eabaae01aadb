/* submit_queue.h: jobs for which the client's handle has no room. They wait until the brokers have
 * accepted others, and are retried in the order of their arrival. */
#ifndef CLIENT_WEB_REQUEST_SUBMIT_QUEUE_H
#define CLIENT_WEB_REQUEST_SUBMIT_QUEUE_H

#include <stdbool.h>

#include "proto/base/list.h"

struct web;

struct queued_submit {
    struct list link; /* in web.queued */
    /* Retries. Returns true if it no longer waits, and has left the list. */
    bool (*again)(struct queued_submit *r);
};

/* Call after MUSTER_EFULL. A job that is already waiting keeps its place. */
void submit_queue_add(struct web *w, struct queued_submit *r);
/* Call when there may be room: retries waiting jobs. */
void submit_queue_retry(struct web *w);

#endif
