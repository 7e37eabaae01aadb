/* token_scope.h: keeps tokens that are limited to some queues from seeing or changing the others.
 * If a token_scope_require_ function returns false, it has answered the request with an error. */
#ifndef CLIENT_WEB_REQUEST_TOKEN_SCOPE_H
#define CLIENT_WEB_REQUEST_TOKEN_SCOPE_H

#include "client/lib/new_job.h"
#include "client/web/http/http.h"
#include "muster/client.h"

/* Requires that a job from a reply exists and is in one of the token's queues. */
bool token_scope_require_job(struct request *r, struct slice job, const muster_reply_t *reply);
/* Requires that the reply has a batch, and that this is in one of the token's queues. */
bool token_scope_require_batch(struct request *r, int error, const muster_reply_t *reply);
/* Requires that the token covers a queue that the request's body names. */
bool token_scope_require_queue(struct request *r, const char *queue);
/* Requires an unrestricted token, for statistics and orders that belong to no queue, or to all.
 * `what` begins the error message, for example "reading metrics". */
bool token_scope_require_all_queues(struct request *r, const char *what);
/* Requires the role operate, for the part of a route that --manage-queues does not allow. */
bool token_scope_require_operator(struct request *r, const char *what);
/* Whether the token is for a queue. If not, logs that and sets `why`, but does not answer. */
bool token_scope_allows_queue(const struct request *r, struct slice queue, char *why,
                              size_t why_size);
/* Like token_scope_allows_queue(), for the queue of a new job. Also sets job->within, so that the
 * broker refuses the job if it would join or seal a batch of another queue. */
bool token_scope_allows_submit(const struct request *r, struct new_job *job, char *why,
                               size_t why_size);
/* Appends a msgpack array of maps to a buffer, without those whose "queue" is out of scope. */
void token_scope_filter_list(const struct request *r, struct slice array, struct buf *to);
/* Returns the last entry of such an array that is in scope; empty if there is none. */
struct slice token_scope_last_visible_entry(const struct request *r, struct slice array);

/* A page of a list by ID, after which the broker has more. */
struct id_page {
    uint64_t from;     /* the request's cursor */
    uint64_t shown;    /* the last job in scope; 0: none */
    uint64_t examined; /* the broker's cursor, which may be a job of any queue */
    bool falling;
};
/* Returns a cursor for the next page that does not reveal the ID of another queue's job. If the
 * result equals `from`, the list would not advance: ask the broker for more instead of
 * answering. */
uint64_t token_scope_next_cursor(const struct request *r, const struct id_page *page);

/* A pending_reply_fn that answers with those entries of the reply's array that are in scope, or
 * with the error. */
void token_scope_answer_list(struct request *r, int error, muster_reply_t *reply);
/* Appends what a watch token shows of its job: a map without details such as args and workers. */
void token_scope_write_watch_fields(struct slice job, struct buf *to);
/* Appends a batch's map with what the token may see of it. */
void token_scope_write_batch(const struct request *r, struct slice batch, struct buf *to);

#endif
