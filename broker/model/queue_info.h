/* queue_info.h: what the store knows of a queue and its lanes. */
#ifndef BROKER_MODEL_QUEUE_INFO_H
#define BROKER_MODEL_QUEUE_INFO_H

#include "proto/base/slice.h"

struct queue_counters {
    /* totals since the queue was created, committed together with what they count */
    uint64_t submitted, completed, cancelled, expired; /* jobs */
    uint64_t failed, lost;                             /* attempts */
    uint64_t parked_total;                             /* jobs ever parked */
    uint64_t trimmed; /* parked jobs deleted to save space or because of their age */
    /* current numbers */
    uint64_t ready; /* stored as ready: includes the running ones */
    uint64_t scheduled, parked;
    uint64_t blocked; /* not included in `scheduled` */
    uint64_t failing; /* those of the ready, scheduled and blocked jobs that have failed before */
};

/* What counts against max_waiting. */
static inline uint64_t queue_waiting(const struct queue_counters *c)
{
    return c->ready + c->scheduled + c->blocked;
}

/* A lane's part of the current numbers in queue_counters. */
struct lane_counts {
    uint64_t ready, scheduled, parked, blocked, failing;
};

struct lane_info {
    uint32_t lane;
    struct lane_counts counts;
};

struct queue_info {
    struct slice name;
    bool paused;
    bool parked_full; /* it refuses new jobs, because its parked ones have used up their space */
    struct queue_counters counters;
};

#endif
