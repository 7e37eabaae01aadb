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
    /* The time is up, or the program ends (then `error` is MUSTER_ESHUTDOWN, otherwise 0). Must
     * answer the request. The pending was removed from the list, and belongs to its owner. */
    void (*late)(struct pending *p, int error);
};

/* Waits for up to --timeout and `more_ms`. */
void pending_add(struct pending *p, struct request *r, uint64_t more_ms);
void pending_remove(struct pending *p);
/* Calls `late` for those whose time is up. */
void pending_tick(struct web *w, uint64_t now_ms);
/* On SIGTERM, ends those that are held; at the end, all. */
void pending_end(struct web *w, bool all);
/* Ends those that are held for requesters whose access was revoked. */
void pending_end_revoked(struct web *w);

/* Asks, and calls `then` with the answer; that function answers the request or asks again. The
 * reply is destroyed afterwards. An error may come with or without a reply; pass both to
 * answer_broker_error(). That of an order is `partial` if some brokers have carried it out. A
 * request can only ask one question at a time. What a LIST, BATCH_RESULTS or STEPS borrows must
 * stay valid until the answer, since the question may have to wait. */
typedef void pending_reply_fn(struct request *r, int error, muster_reply_t *reply);
void pending_ask(struct request *r, const struct ask *question, pending_reply_fn *then);
/* Makes the answer name the shards that are away now, unless it names some already. */
void pending_note_missing_shards(struct request *r);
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
/* For `then`: answers with the unchanged body, or the error. */
void answer_body(struct request *r, int error, muster_reply_t *reply);
/* Adds a Location header to the answer; `path` is relative to the base path. */
void add_location_header(struct request *r, const char *path);

#endif
