/* ndjson.h: reads a job as JSON, from a line of `submit --file` or the body of a request. */
#ifndef CLIENT_INPUT_NDJSON_H
#define CLIENT_INPUT_NDJSON_H

#include "client/lib/new_job.h"
#include "proto/base/buf.h"
#include "proto/base/err.h"
#include "proto/base/limits.h"
#include "proto/base/text/text.h"

struct ndjson_line {
    struct new_job job; /* borrowed from the members below, and from the defaults */
    char kind[NAME_MAX_BYTES + 1];
    char texts[JOB_OPTIONS][JOB_OPTION_TEXT_BYTES];
    struct buf packed; /* the line as msgpack */
    struct buf meta;   /* JSON text of a meta that is not a string */
    bool alone;        /* the text is a whole document, so errors give line numbers within it */
    bool only;         /* there is no command line that could supply the kind or options */
    bool gets_key;     /* the caller gives the job an idempotency key if it has none */
};

/* `max_bytes` limits the memory for a line. */
void ndjson_init(struct ndjson_line *l, size_t max_bytes);
void ndjson_fini(struct ndjson_line *l);
/* Whether the line has only white space. Callers skip such lines. */
bool ndjson_is_blank(struct slice line);
/* Parses a JSON object into l->job. What the object does not set is taken from `defaults`. Returns
 * 0, or MUSTER_EINVAL, MUSTER_ETOOBIG or MUSTER_ENOMEM with the reason in `why`. */
int ndjson_parse(struct ndjson_line *l, const char *text, size_t len,
                 const struct new_job *defaults, char *why, size_t why_size) MUSTER_MUSTCHECK;

#endif
