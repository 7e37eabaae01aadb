/* follow_auth_wait.h: handles requests for a job's events with a token for some queues, while no
 * broker can tell the job's queue. */
#ifndef CLIENT_WEB_EVENTS_FOLLOW_AUTH_WAIT_H
#define CLIENT_WEB_EVENTS_FOLLOW_AUTH_WAIT_H

#include "client/web/events/events.h"

/* Starts the stream as usual, or answers an invalid request. */
void follow_auth_wait_begin(struct request *r);
/* Asks the broker again for the job of each waiting stream whose retry is due. */
void follow_auth_wait_tick(struct events *e, uint64_t now_ms);
/* Cancels the questions of all waiting streams. Call it before the client's handle is destroyed. */
void follow_auth_wait_cancel_all(struct events *e);

#endif
