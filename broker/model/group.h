/* group.h: a group of jobs, and the rule that says when its next job may become ready. */
#ifndef BROKER_MODEL_GROUP_H
#define BROKER_MODEL_GROUP_H

#include "broker/model/job.h"
#include "broker/model/limit.h"
#include "proto/base/map.h"

/* Times are by the clock for delays. */
struct group_state {
    uint64_t active;   /* jobs that are stored as ready, or are stopping */
    uint64_t reserved; /* active jobs with JOB_RESERVED */
    uint64_t idle;     /* active jobs that no worker has, as far as is known; not stored */
    uint64_t blocked;  /* jobs in its line */
    uint64_t owner;    /* ID of the ordered job, maybe stopping, that all others wait for; or 0 */
    uint64_t paid_ns;  /* the state of its rate: see limit.h */
    struct hold hold;
    struct limit own; /* overrides the queue's limit for each group */
};

/* Returns the limit that applies to the group. The group's own concurrency and its own rate each
 * override those of `each_group`. */
static inline struct limit group_merge_limits(const struct group_state *g,
                                              const struct limit *each_group)
{
    struct limit l = g->own.rate_count ? g->own : *each_group;
    const struct limit *cap = g->own.capped ? &g->own : each_group;
    l.capped = cap->capped;
    l.concurrency = cap->concurrency;
    return l;
}

enum group_obstacle {
    GROUP_FREE,  /* no obstacle */
    GROUP_OWNED, /* another ordered job has not ended */
    GROUP_FULL,  /* the concurrency is used up, or an ordered job cannot run alone yet */
    GROUP_HELD,
    GROUP_RATE,
};

struct group_verdict {
    enum group_obstacle obstacle;
    uint64_t until_ms; /* when the obstacle ends; UINT64_MAX: not before the group changes */
};

/* Returns what keeps the job `id` from becoming ready if it is the first in its group's line. */
static inline struct group_verdict group_find_obstacle(const struct group_state *g,
                                                       const struct limit *l, uint64_t id,
                                                       bool ordered, uint64_t now_ms)
{
    if (g->owner && g->owner != id)
        return (struct group_verdict){GROUP_OWNED, UINT64_MAX};
    if ((ordered && g->active > 0) || (l->capped && g->active >= l->concurrency + g->idle))
        return (struct group_verdict){GROUP_FULL, UINT64_MAX};
    uint64_t reserved = g->reserved > g->idle ? g->reserved - g->idle : 0;
    uint64_t rate_ms = l->rate_count ? rate_next_start_ms(l, g->paid_ns, reserved) : 0;
    if (g->hold.until_ms > now_ms && g->hold.until_ms >= rate_ms)
        return (struct group_verdict){GROUP_HELD, g->hold.until_ms};
    return (struct group_verdict){rate_ms > now_ms ? GROUP_RATE : GROUP_FREE, rate_ms};
}

/* Identifies a group in the list of running jobs that the core sends to the store. */
static inline uint64_t group_hash(struct slice queue, struct slice name)
{
    return hash_bytes(queue) * 31 + hash_bytes(name);
}

/* What people see of a group. Times are Unix ms. */
struct group_view {
    struct slice name;
    struct group_state state; /* a hold that is over is 0 */
    struct limit limit;       /* the result of group_merge_limits() */
    /* Only for the group of a blocked job: */
    struct job_head first;        /* the group's owner, or else the first job in its line */
    struct group_verdict verdict; /* what `first` waits for; GROUP_OWNED: it is not in the line */
};

/* Whether a filter for the group `wanted` (empty: any, or none) includes the jobs of `group`. */
static inline bool group_filter_matches(struct slice wanted, struct slice group)
{
    return wanted.len == 0 || slice_eq(wanted, group);
}

#endif
