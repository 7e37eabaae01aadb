/* job_json.h: the JSON of a job for event streams. */
#ifndef CLIENT_WEB_EVENTS_JOB_JSON_H
#define CLIENT_WEB_EVENTS_JOB_JSON_H

#include "proto/base/buf.h"
#include "proto/base/err.h"

#define STREAMED_VALUE_MAX 65536u /* larger values are omitted */
#define JOB_JSON_MAX       (4u << 20)

/* A job's JSON in three versions: for tokens that cover all queues, for those that cover some, and
 * for its watch token. */
struct job_texts {
    struct buf whole, limited, watched;
};

void job_texts_init(struct job_texts *texts);
void job_texts_fini(struct job_texts *texts);
/* Formats a job's map. Returns 0, MUSTER_EPROTO or MUSTER_ENOMEM. */
int job_texts_format(struct slice job, struct job_texts *texts) MUSTER_MUSTCHECK;
/* Formats a job that no longer exists. `last_event` is the type of its latest event, or "". If that
 * names a final state, it becomes the job's state; otherwise the state is null. */
void job_json_format_missing(uint64_t id, const char *last_event, struct buf *out);

#endif
