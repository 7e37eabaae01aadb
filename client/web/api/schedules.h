/* schedules.h: access to the path's schedule. */
#ifndef CLIENT_WEB_API_SCHEDULES_H
#define CLIENT_WEB_API_SCHEDULES_H

#include "client/schedules/status.h"
#include "client/web/request/pending.h"

/* Requests it; `then` decodes it. */
void schedule_ask(struct request *r, pending_reply_fn *then);
/* Returns false after answering with an error. *ret borrows from the reply. */
bool schedule_read(struct request *r, int error, const muster_reply_t *reply,
                   struct schedule_status *ret);
/* Whether the request's token is for this schedule and its queue. */
bool schedule_is_in_scope(const struct request *r, const struct schedule_status *seen);

#endif
