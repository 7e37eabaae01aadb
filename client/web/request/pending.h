/* pending.h: requests that wait for a broker. Nothing here blocks: the loop calls the handler's
 * function when the answer arrives or the time is up. */
#ifndef CLIENT_WEB_REQUEST_PENDING_H
#define CLIENT_WEB_REQUEST_PENDING_H

#include "client/lib/question.h"
#include "client/lib/reply.h"
#include "client/web/http/problem.h"
#include "proto/json/json.h"

#define ANSWER_MAX_BYTES ((size_t)1 << 30) /* a reply is in memory already */

/* Something that a request waits for. */
struct pending {
    struct list link; /* in web.pending */
    struct request *request;
    uint64_t until_ms;
    bool held; /* the broker delays the answer on purpose, so shutting down does not wait for it */
    /* Called when the time is up (`error` is 0), the program ends (MUSTER_ESHUTDOWN) or the token
     * is revoked (MUSTER_EDENIED). The pending has left the list; the callback must answer the
     * request, or wait again. */
    void (*late)(struct pending *p, int error);
};

/* Starts a wait whose deadline is --timeout plus `more_ms` from now. With `more_ms`, the wait
 * counts as held. */
void pending_start_timeout(struct pending *p, struct request *r, uint64_t more_ms);
void pending_remove(struct pending *p);
/* Calls `late` for each wait whose deadline has passed. */
void pending_expire_overdue(struct web *w, uint64_t now_ms);
/* Ends waits with MUSTER_ESHUTDOWN: the held ones, as after SIGTERM, or `all` before the program
 * exits. */
void pending_end_for_shutdown(struct web *w, bool all);
/* Ends the held waits of requests whose token has expired or was revoked. */
void pending_end_revoked(struct web *w);

/* Sends a question to the brokers, and calls `then` with the reply; that function answers the
 * request or asks again. The reply is destroyed afterwards. An error may come with or without a
 * reply; pass both to answer_broker_error(). The reply to an order is `partial` if only some
 * brokers have carried it out.
 *
 * A request can ask only one question at a time. What a LIST, BATCH_RESULTS or STEPS borrows must
 * stay valid until the reply, since the question may have to wait. */
typedef void pending_reply_fn(struct request *r, int error, muster_reply_t *reply);
void pending_ask(struct request *r, const struct ask *question, pending_reply_fn *then);
/* The same for jobs that the client gets: they are cut as the parameter `preview` says. */
void pending_ask_with_preview(struct request *r, struct ask *question, pending_reply_fn *then);
/* Records the shards that are unreachable now for the header Muster-Missing-Shards, unless some are
 * recorded already. */
void pending_set_missing_shards_header(struct request *r);
/* Like problem_text(), but names the missing shards if others answer. Valid until the next call. */
const char *pending_error_text(struct request *r, int error);
/* Answers with the error of a question. `about` says what it referred to, or is "". */
void answer_broker_error(struct request *r, int error, const muster_reply_t *reply,
                         const char *about);
/* Answers that the job in the path does not exist, and why. */
void answer_no_job(struct request *r, int error);
/* Answers with one msgpack value as JSON. */
void answer_msgpack(struct request *r, unsigned status, struct slice value);
/* Answers with JSON, and takes the reference to it; NULL: out of memory. */
void answer_json(struct request *r, json_t *tree);
/* A pending_reply_fn that answers with the reply's body as JSON, or with the error. */
void answer_reply_body(struct request *r, int error, muster_reply_t *reply);
/* Answers with a page of a list: {KEY: entries, "next": NEXT}. `entries` is a msgpack array. The
 * client passes `next` as `after` to continue; it is NULL on the last page. */
void answer_list_page(struct request *r, const char *key, struct slice entries, const char *next);

/* Adds a Location header to the answer; `path` is relative to the base path. */
void add_location_header(struct request *r, const char *path);

#endif
