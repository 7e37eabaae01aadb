/* submit.h: shared by single submits and uploads of many jobs. */
#ifndef CLIENT_WEB_API_SUBMIT_H
#define CLIENT_WEB_API_SUBMIT_H

#include "client/lib/new_job.h"
#include "client/web/auth/signed_token.h"
#include "proto/base/limits.h"

struct request;
struct web;

#define SUBMIT_TOKENS_BYTES (2 * SIGNED_TOKEN_TEXT_BYTES + 48)

/* Returns the end of the message for a job with this error: what to do, and whether the job was
 * stored. It may be empty. A job that may have been stored always has MUSTER_ETIMEOUT. */
const char *submit_error_suffix(int error);
/* Like client_submit(), but does not wait. Without an available broker, returns MUSTER_EFULL:
 * otherwise, the job might be stored long after its client was told that it failed. Args that are
 * too large are explained in `why`. */
int submit_send(struct web *w, struct new_job *job, char *why, size_t why_size) MUSTER_MUSTCHECK;
/* Returns the error that best explains why the brokers have not acknowledged jobs in time. */
int submit_timeout_cause(const struct web *w);
/* Reads the header Idempotency-Key; "" if there is none. It should be a quoted string
 * (draft-ietf-httpapi-idempotency-key-header), but many clients omit the quotes. Returns false
 * after answering: it is empty, not UTF-8, or has more than `most` bytes. */
bool submit_parse_idempotency_key(struct request *r, size_t most, char ret[KEY_MAX_BYTES + 1]);
/* Returns a job with only the trace context of the request. Ignores an invalid one, as required by
 * W3C Trace Context. Borrows from the request. */
struct new_job submit_defaults_with_traceparent(const struct request *r);
/* Returns the number that identifies the job's batch in a watch token, or 0 if the job has no
 * batch. */
uint64_t submit_batch_name_hash(const struct request *r, const struct new_job *job);
/* Writes the JSON members "watch_token" for a job that this request has submitted and, unless
 * `batch` is 0, "batch_watch_token". Each has a comma before it. */
void submit_format_watch_tokens(const struct request *r, uint64_t job, uint64_t batch,
                                char ret[SUBMIT_TOKENS_BYTES]);

#endif
