/* workers.h: how busy each worker was in the last half hour, and which ones came and went, in a
 * limited amount of memory. Does no I/O; samples come with their time. */
#ifndef CLIENT_WEB_HISTORY_WORKERS_H
#define CLIENT_WEB_HISTORY_WORKERS_H

#include "proto/base/err.h"
#include "proto/base/limits.h"
#include "proto/base/map.h"
#include "proto/base/text/text.h"

#define WORKER_HISTORY_STEP_S  10
#define WORKER_HISTORY_STEPS   180
#define WORKER_HISTORY_WORKERS 2000 /* sessions; further ones replace those absent for longest */
#define WORKER_HISTORY_EVENTS  500  /* the newest */
#define WORKER_HISTORY_IDS     64   /* of a worker's jobs, to tell whether they last */
#define WORKER_HISTORY_ABSENT  UINT32_MAX

struct worker_history_jobs {
    uint32_t running; /* the number of running jobs */
    uint32_t count;   /* how many of their IDs are in `ids` */
    uint64_t ids[WORKER_HISTORY_IDS];
};

struct worker_history_entry {
    char session[SESSION_ID_BYTES + 1], name[NAME_MAX_BYTES + 1], host[NAME_MAX_BYTES + 1];
    uint64_t first, last; /* its first and last sample, as steps counted from 1970 */
    uint32_t slots;       /* in the last sample */
    /* Step N is at N % WORKER_HISTORY_STEPS; may be WORKER_HISTORY_ABSENT. */
    uint32_t running[WORKER_HISTORY_STEPS];
    uint16_t lasting[WORKER_HISTORY_STEPS];  /* of these, how many are in a neighbouring step too */
    struct worker_history_jobs jobs, before; /* in the last sample, and in the step before it */
};

struct worker_history_event {
    uint64_t time_ms; /* Unix */
    char topic[24];   /* "worker.lost" */
    char worker[NAME_MAX_BYTES + 1], code[NAME_MAX_BYTES + 1], text[MESSAGE_MAX_BYTES + 1];
};

struct worker_history {
    struct strmap workers; /* by session */
    struct worker_history_event *events;
    uint64_t event_count; /* total; event N is at N % WORKER_HISTORY_EVENTS */
    uint64_t first, now;  /* steps of the first and last sample; 0: none */
};

int worker_history_init(struct worker_history *r) MUSTER_MUSTCHECK;
void worker_history_fini(struct worker_history *r);

/* For each sample, call this with its step, then add each worker. Workers that are not added are
 * absent. A worker may be added several times, once per broker. */
void worker_history_begin_sample(struct worker_history *r, uint64_t step);
void worker_history_add_sample(struct worker_history *r, struct slice session, struct slice name,
                               struct slice host, uint32_t slots,
                               const struct worker_history_jobs *jobs);
void worker_history_add_event(struct worker_history *r, const struct worker_history_event *event);

/* Returns how many jobs the worker ran in this step, or WORKER_HISTORY_ABSENT if it was absent or
 * there is no sample. */
uint32_t worker_history_running_at(const struct worker_history *r,
                                   const struct worker_history_entry *w, uint64_t step);
uint64_t worker_history_oldest_step(const struct worker_history *r);

#endif
