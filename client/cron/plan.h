/* plan.h: when a schedule is due: cron in a time zone, or an interval. Nothing here allocates
 * memory. docs/reference/schedules.md explains how changes of the local clock are handled. */
#ifndef CLIENT_CRON_PLAN_H
#define CLIENT_CRON_PLAN_H

#include "client/cron/cron.h"
#include "client/cron/zone/zone.h"

#define PLAN_LAST        INT64_C(7258118399) /* 2199-12-31T23:59:59Z; nothing is due after this */
#define PLAN_GAP_DROPPED (3 * 3600) /* a gap of this length or more drops the times in it */

/* All times are seconds since 1970-01-01 UTC. */
struct plan {
    struct cron cron;        /* unless every_s is set */
    const struct zone *zone; /* borrowed; NULL: UTC */
    uint32_t every_s;        /* due at all multiples of it; 0: cron */
    uint32_t offset_s;       /* added to the multiples of every_s */
    int64_t start, end;      /* only times in [start, end); 0: no limit */
};

enum plan_dst {
    PLAN_DST_NONE,
    PLAN_DST_GAP,    /* moved to the end of a gap in local time */
    PLAN_DST_OVERLAP /* this local time occurs twice */
};

struct occurrence {
    int64_t utc;
    int64_t local;  /* local time in seconds since 1970-01-01 00:00:00 local time */
    int32_t offset; /* local - utc */
    enum plan_dst dst;
    uint32_t dropped;   /* how many nominal times before this one were dropped by a long gap */
    int64_t dropped_at; /* time of that gap, if any were dropped */
};

/* Returns the first time after `after_utc`; false: none before `end`, or up to PLAN_LAST. */
bool plan_next(const struct plan *plan, int64_t after_utc, struct occurrence *ret);
/* Returns the last time before `before_utc`, as plan_next() would; false: none from `start` on, or
 * within 400 years. */
bool plan_previous(const struct plan *plan, int64_t before_utc, struct occurrence *ret);

#endif
