/* scope.h: applies the limits of tokens to what a route deals with. If a function returns false, it
 * has answered with a problem. */
#ifndef CLIENT_WEB_REQUEST_SCOPE_H
#define CLIENT_WEB_REQUEST_SCOPE_H

#include "client/lib/new_job.h"
#include "client/web/http/http.h"

/* Calls the route's handler. If the token is limited to some queues, first checks that the path's
 * job or schedule belongs to one of them; if not, answers that it does not exist. */
void scope_handle(struct request *r);
/* For statistics and orders that belong to no queue, or to all; `what` is, for example, "workers
 * are". */
bool scope_all(struct request *r, const char *what);
/* Whether a job may be submitted to its queue. If not, sets `why`, but does not answer. */
bool scope_submit(const struct request *r, const struct new_job *job, char *why, size_t why_size);
/* Appends a msgpack array of maps to a buffer, without those whose "queue" is out of reach. */
void scope_list(const struct request *r, struct slice array, struct buf *to);
/* Appends what a watch token shows of its job: a map without details such as args and workers. */
void scope_watched(struct slice job, struct buf *to);

/* In schedules.c: calls the handler if the queue of the path's schedule is within reach. */
void schedule_scope(struct request *r);

#endif
