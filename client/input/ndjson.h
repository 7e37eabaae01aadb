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
    bool alone;        /* it is not one of many lines, so errors name the line within it */
    bool only;         /* the text alone describes the job */
};

/* `max_bytes` limits the memory for a line. */
void ndjson_init(struct ndjson_line *l, size_t max_bytes);
void ndjson_fini(struct ndjson_line *l);
/* Blank lines are skipped. */
bool ndjson_is_blank(struct slice line);
/* Reads an object with the keys in the manual. Others are as in `defaults`. Returns 0,
 * MUSTER_EINVAL, MUSTER_ETOOBIG or MUSTER_ENOMEM, with the error in `why`. */
int ndjson_parse(struct ndjson_line *l, const char *text, size_t len,
                 const struct new_job *defaults, char *why, size_t why_size) MUSTER_MUSTCHECK;

#endif
