/* limit.h: limits of concurrency, rate and waiting jobs, and holds: what they are, how a request
 * changes them, and the arithmetic of rates. The core applies them to queues and kinds, the store
 * to groups. */
#ifndef BROKER_MODEL_LIMIT_H
#define BROKER_MODEL_LIMIT_H

#include "proto/base/slice.h"

#define LIMITS_MAX  1000      /* limits of queues, kinds and "each group" together */
#define HOLD_MAX_MS 86400000u /* a day */

/* All 0: no limit. */
struct limit {
    bool capped; /* `concurrency` applies, and may be 0 */
    uint32_t concurrency;
    uint32_t rate_count;  /* starts in each period; 0: no rate */
    uint32_t burst;       /* 0: see limit_burst() */
    uint32_t max_waiting; /* only for a queue; 0: any number */
    uint64_t rate_period_ms;
};

struct hold {
    uint64_t until_ms; /* by the clock for delays; 0 or past: none */
    uint64_t by;       /* ID of the job that asked for it; 0: a person */
};

enum limit_scope { LIMIT_OF_KIND, LIMIT_OF_QUEUE, LIMIT_OF_EACH_GROUP, LIMIT_OF_GROUP };

/* A limit and a hold, with the queue, kind or group that they apply to. The table LIMIT stores all
 * but those of single groups. */
struct limit_row {
    uint8_t scope;      /* enum limit_scope */
    struct slice name;  /* of the kind or queue */
    struct slice group; /* LIMIT_OF_GROUP only */
    struct limit limit;
    struct hold hold;
};

/* A limit as clients see it. */
struct limit_view {
    struct limit_row row; /* a hold that is over is 0 */
    uint64_t used;        /* jobs that count against the concurrency */
};

enum limit_part {
    LIMIT_CONCURRENCY = 1,
    LIMIT_RATE = 2,
    LIMIT_BURST = 4,
    LIMIT_HOLD = 8,
    LIMIT_MAX_WAITING = 16
};

/* A LIMIT_SET, or the hold of a handler. */
struct limit_change {
    uint8_t parts; /* bits of enum limit_part that `to` replaces; a value of 0 unsets the part */
    struct limit_row to;
};

static inline bool limit_is_set(const struct limit *l)
{
    return l->capped || l->rate_count > 0 || l->max_waiting > 0;
}

/* Applies the change to *l and *h. Returns false and changes nothing if a burst would be left
 * without a rate. A job can only lengthen a hold; a person's hold replaces it. */
static inline bool limit_apply_change(const struct limit_change *change, struct limit *l,
                                      struct hold *h)
{
    const struct limit *to = &change->to.limit;
    uint32_t rate_count = change->parts & LIMIT_RATE ? to->rate_count : l->rate_count;
    if (change->parts & LIMIT_BURST && to->burst && !rate_count)
        return false;
    if (change->parts & LIMIT_CONCURRENCY) {
        l->capped = to->capped;
        l->concurrency = to->concurrency;
    }
    if (change->parts & LIMIT_RATE) {
        l->rate_count = to->rate_count;
        l->rate_period_ms = to->rate_period_ms;
    }
    if (change->parts & LIMIT_BURST || !rate_count)
        l->burst = to->burst;
    if (change->parts & LIMIT_MAX_WAITING)
        l->max_waiting = to->max_waiting;
    const struct hold *hold = &change->to.hold;
    if (change->parts & LIMIT_HOLD && (!hold->by || hold->until_ms > h->until_ms))
        *h = *hold;
    return true;
}

/* ---- rates ----
 * The generic cell rate algorithm. Its whole state is `paid_ns`: the time at which the starts so
 * far would have been over, had they been evenly spaced. 0 or past: a whole burst is saved up.
 * These functions are for limits with a rate. */

#define NS_PER_MS     1000000u
#define RATE_AHEAD_NS (UINT64_C(1) << 62) /* 146 years, so that no sum overflows */

/* Returns the time that `starts` starts take at this rate; `starts` is at most a burst. The time is
 * rounded up, so that the rate is never exceeded. */
static inline uint64_t rate_ns_for_starts(const struct limit *l, uint64_t starts)
{
    return starts * ((l->rate_period_ms * NS_PER_MS + l->rate_count - 1) / l->rate_count);
}

/* Returns how many jobs may start at once: by default a tenth of a second's worth, and at least
 * 1. */
static inline uint32_t limit_burst(const struct limit *l)
{
    uint64_t burst = l->burst ? l->burst : (uint64_t)l->rate_count * 100 / l->rate_period_ms;
    uint64_t most = RATE_AHEAD_NS / rate_ns_for_starts(l, 1);
    burst = burst < most ? burst : most;
    if (burst > UINT32_MAX)
        return UINT32_MAX;
    return burst ? (uint32_t)burst : 1;
}

/* Returns when the next job may start, if `reserved` others may start before it and are not charged
 * yet. UINT64_MAX: not before one of those is charged. */
static inline uint64_t rate_next_start_ms(const struct limit *l, uint64_t paid_ns,
                                          uint64_t reserved)
{
    uint32_t burst = limit_burst(l);
    if (reserved >= burst)
        return UINT64_MAX;
    uint64_t saved = rate_ns_for_starts(l, burst - 1 - reserved);
    return paid_ns > saved ? (paid_ns - saved + NS_PER_MS - 1) / NS_PER_MS : 0;
}

/* Returns `paid_ns` after one more start. */
static inline uint64_t rate_charge(const struct limit *l, uint64_t paid_ns, uint64_t now_ms)
{
    return (paid_ns > now_ms * NS_PER_MS ? paid_ns : now_ms * NS_PER_MS) + rate_ns_for_starts(l, 1);
}

/* Returns the `paid_ns` at which no starts are saved up. A stored value beyond this stems from a
 * slower rate, or from a clock that was set back, and should be lowered to it. */
static inline uint64_t rate_max_paid_ns(const struct limit *l, uint64_t now_ms)
{
    return now_ms * NS_PER_MS + rate_ns_for_starts(l, limit_burst(l));
}

#endif
