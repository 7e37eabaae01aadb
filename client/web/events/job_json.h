/* job_json.h: the JSON of a job for event streams. */
#ifndef CLIENT_WEB_EVENTS_JOB_JSON_H
#define CLIENT_WEB_EVENTS_JOB_JSON_H

#include "proto/base/buf.h"
#include "proto/base/err.h"

#define JOB_JSON_MAX (4u << 20)

/* Formats a job's map, for those who can see all of it, or for its watch token. Returns 0,
 * MUSTER_EPROTO or MUSTER_ENOMEM. */
int job_json(struct slice job, struct buf *out) MUSTER_MUSTCHECK;
int job_json_watched(struct slice job, struct buf *out) MUSTER_MUSTCHECK;
/* Formats a job that no longer exists. `told` is the feed's latest news of it, or "". It becomes
 * the state if it is a final one. */
void job_json_absent(uint64_t id, const char *told, struct buf *out);

#endif
