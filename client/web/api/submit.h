/* submit.h: shared by single submits and uploads of many jobs. */
#ifndef CLIENT_WEB_API_SUBMIT_H
#define CLIENT_WEB_API_SUBMIT_H

#include "client/lib/new_job.h"
#include "client/web/auth/signed_token.h"
#include "proto/base/limits.h"

struct request;
struct web;

#define SUBMIT_TOKENS_BYTES (2 * SIGNED_TOKEN_TEXT_BYTES + 48)

/* For a job that was submitted but not acknowledged: MUSTER_ETIMEOUT, whatever the reason. */
#define SUBMIT_UNSURE                                                                              \
    "the job may have been stored; with an idempotency key it is safe to repeat the request"

/* Like client_submit(), but does not wait. Without an available broker, returns MUSTER_EFULL:
 * otherwise, the job might be stored long after its client was told that it failed. Args that are
 * too large are explained in `why`. */
int submit_send(struct web *w, struct new_job *job, char *why, size_t why_size) MUSTER_MUSTCHECK;
/* Returns why jobs are not acknowledged in time. */
int submit_timeout_cause(const struct web *w);
/* Reads the header Idempotency-Key; "" if there is none. It should be a quoted string
 * (draft-ietf-httpapi-idempotency-key-header), but many clients omit the quotes. Returns false
 * after answering: it is empty, not UTF-8, or has more than `most` bytes. */
bool submit_parse_key(struct request *r, size_t most, char ret[KEY_MAX_BYTES + 1]);
/* Returns a job with only the trace context of the request. Ignores an invalid one, as required by
 * W3C Trace Context. Borrows from the request. */
struct new_job submit_template(const struct request *r);
/* What stands for the job's batch in a watch token; 0 if it has none. */
uint64_t submit_batch_number(const struct request *r, const struct new_job *job);
/* Writes the keys with the watch tokens for a job that this request has submitted, and for its
 * batch unless that is 0, each after a comma. */
void submit_format_watch_tokens(const struct request *r, uint64_t job, uint64_t batch,
                                char ret[SUBMIT_TOKENS_BYTES]);

#endif
