/* job_json.h: the JSON of a job for event streams. */
#ifndef CLIENT_WEB_EVENTS_JOB_JSON_H
#define CLIENT_WEB_EVENTS_JOB_JSON_H

#include "proto/base/buf.h"
#include "proto/base/err.h"

#define JOB_JSON_MAX (4u << 20)

/* A job as tokens see it: those for all queues, those for some, and its watch token. */
struct job_texts {
    struct buf whole, limited, watched;
};

void job_texts_init(struct job_texts *texts);
void job_texts_fini(struct job_texts *texts);
/* Formats a job's map. Returns 0, MUSTER_EPROTO or MUSTER_ENOMEM. */
int job_texts_format(struct slice job, struct job_texts *texts) MUSTER_MUSTCHECK;
/* Formats a job that no longer exists. `told` is the feed's latest news of it, or "". It becomes
 * the state if it is a final one. */
void job_json_absent(uint64_t id, const char *told, struct buf *out);

#endif
