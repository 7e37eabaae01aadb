/* workers.h: how busy each worker was in the last half hour, and which ones came and went, in a
 * limited amount of memory. Does no I/O; samples come with their time. */
#ifndef CLIENT_WEB_HISTORY_WORKERS_H
#define CLIENT_WEB_HISTORY_WORKERS_H

#include "proto/base/err.h"
#include "proto/base/limits.h"
#include "proto/base/map.h"
#include "proto/base/text/text.h"

#define ROSTER_STEP_S  10
#define ROSTER_STEPS   180
#define ROSTER_WORKERS 2000 /* sessions; further ones replace those absent for longest */
#define ROSTER_EVENTS  500  /* the newest */
#define ROSTER_ABSENT  UINT32_MAX

struct roster_worker {
    char session[SESSION_ID_BYTES + 1], name[NAME_MAX_BYTES + 1], host[NAME_MAX_BYTES + 1];
    uint64_t first, last;           /* its first and last sample, as steps counted from 1970 */
    uint32_t slots;                 /* in the last sample */
    uint32_t running[ROSTER_STEPS]; /* step N is at N % ROSTER_STEPS; may be ROSTER_ABSENT */
};

struct roster_event {
    uint64_t time_ms; /* Unix */
    char topic[24];   /* "worker.lost" */
    char worker[NAME_MAX_BYTES + 1], text[MESSAGE_MAX_BYTES + 1];
};

struct roster {
    struct strmap workers; /* by session */
    struct roster_event *events;
    uint64_t event_count; /* total; event N is at N % ROSTER_EVENTS */
    uint64_t first, now;  /* steps of the first and last sample; 0: none */
};

int roster_init(struct roster *r) MUSTER_MUSTCHECK;
void roster_fini(struct roster *r);

/* For each sample, call this with its step, then add each worker. Workers that are not added are
 * absent. */
void roster_sample(struct roster *r, uint64_t step);
void roster_add(struct roster *r, struct slice session, struct slice name, struct slice host,
                uint32_t slots, uint32_t running);
void roster_tell(struct roster *r, const struct roster_event *event);

/* Also returns ROSTER_ABSENT for steps without a sample. */
uint32_t roster_running(const struct roster *r, const struct roster_worker *w, uint64_t step);
/* The oldest step that is stored. */
uint64_t roster_begin(const struct roster *r);

#endif
