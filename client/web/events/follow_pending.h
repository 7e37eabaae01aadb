/* follow_pending.h: handles requests for a job's events with a token for some queues, while no
 * broker can tell the job's queue. */
#ifndef CLIENT_WEB_EVENTS_FOLLOW_PENDING_H
#define CLIENT_WEB_EVENTS_FOLLOW_PENDING_H

#include "client/web/events/events.h"

/* Starts the stream as usual, or answers an invalid request. */
void follow_pending_wait(struct request *r);
/* Asks again for waiting streams. */
void follow_pending_tick(struct events *e, uint64_t now_ms);
/* Call before the client's handle is destroyed. */
void follow_pending_end(struct events *e);

#endif
