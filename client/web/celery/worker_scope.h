/* worker_scope.h: what a token that is limited to some queues may see of the workers. Celery sends
 * a remote control command as one job for each worker, so it must be able to find them. */
#ifndef CLIENT_WEB_CELERY_WORKER_SCOPE_H
#define CLIENT_WEB_CELERY_WORKER_SCOPE_H

#include "client/web/auth/grant.h"
#include "proto/base/buf.h"

bool worker_scope_is_control_queue(struct slice queue);
/* Whether the token covers celery.control, or names the control queue of another exchange. */
bool worker_scope_has_control_queue(const struct grant *g);
/* Appends what a limited token may see of a msgpack array of workers. */
void worker_scope_filter_list(const struct grant *g, struct slice array, struct buf *to);

#endif
