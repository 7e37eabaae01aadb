/* job_control_by_id.h: orders for jobs that are listed in the body: {"ids": [...]}. */
#ifndef CLIENT_WEB_API_JOB_CONTROL_BY_ID_H
#define CLIENT_WEB_API_JOB_CONTROL_BY_ID_H

#include "client/web/http/http.h"
#include "muster/client.h"

/* Handles the request if it has a body. The answer has the number of jobs that were retried or
 * deleted (`action`) or cancelled (0), and the refused ones. Returns false if there is no body;
 * then the parameters select the jobs. */
bool try_order_by_ids(struct request *r, enum muster_parked_action action);
/* Returns the key of the count in an order's answer: "retried", "deleted", or "cancelled" for
 * action 0. */
const char *order_action_past_tense(enum muster_parked_action action);
/* Answers with an error for an order that stopped after `count` jobs. Those stay changed, and the
 * client can repeat the order for the rest. */
void answer_order_incomplete(struct request *r, int error, const muster_reply_t *reply,
                             uint64_t count, enum muster_parked_action action);

#endif
