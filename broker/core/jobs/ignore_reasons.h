/* ignore_reasons.h: reasons for events, or parts of them, that are ignored, outdated or refused. */
#ifndef BROKER_CORE_JOBS_IGNORE_REASONS_H
#define BROKER_CORE_JOBS_IGNORE_REASONS_H

#include "broker/core/event.h"

enum ignore_reason {
    WHY_NONE, /* the event is not ignored */
#define WHY(symbol, text) WHY_##symbol,
#include "broker/core/jobs/ignore_reasons.def"
    WHY_COUNT
};

struct ignored {
    enum ignore_reason why;
    /* the event being handled; for an answer of the store, the event that asked */
    enum event_type event;
    route_t route;       /* the sender's connection; 0: none */
    struct slice worker; /* the sender's name, if it is a worker; borrowed */
    uint64_t id;         /* 0: not about a job */
    uint32_t run;        /* 0: not about a run */
};

const char *ignore_reason_text(enum ignore_reason why);
const char *event_name(enum event_type type); /* the name in event.def */

#endif
