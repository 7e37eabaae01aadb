/* schedules.h: reads the schedule that a request's path names. */
#ifndef CLIENT_WEB_API_SCHEDULES_H
#define CLIENT_WEB_API_SCHEDULES_H

#include "client/schedules/status.h"
#include "client/web/request/pending.h"

/* Asks the broker for the schedule in the path. `then` gets the reply, and can decode it with
 * schedule_parse_or_answer_error(). */
void schedule_fetch_named_in_url(struct request *r, pending_reply_fn *then);
/* Decodes the reply to schedule_fetch_named_in_url() into *ret, which borrows from it. Returns
 * false after answering with an error, also if the schedule is out of the token's scope. */
bool schedule_parse_or_answer_error(struct request *r, int error, const muster_reply_t *reply,
                                    struct schedule_status *ret);
/* Returns the body of an answer about one schedule, without its hidden values: a new reference, or
 * NULL when out of memory. */
json_t *schedule_answer_json(const struct schedule_status *status);
/* Whether the request's token is for this schedule and its queue. */
bool schedule_is_in_scope(const struct request *r, const struct schedule_status *status);

#endif
