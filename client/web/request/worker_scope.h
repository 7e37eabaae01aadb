/* worker_scope.h: what a token that is limited to some queues may see of the workers. Celery sends
 * a remote control command as one job for each worker, so it must be able to find them. */
#ifndef CLIENT_WEB_REQUEST_WORKER_SCOPE_H
#define CLIENT_WEB_REQUEST_WORKER_SCOPE_H

#include "client/web/http/http.h"
#include "muster/client.h"

bool worker_scope_is_control_queue(struct slice queue);
/* Whether the token covers celery.control, or names the control queue of another exchange. */
bool worker_scope_has_control_queue(const struct grant *g);
/* A pending_reply_fn that answers with what the token may see of the workers, or with the error. */
void worker_scope_answer_list(struct request *r, int error, muster_reply_t *reply);

#endif
