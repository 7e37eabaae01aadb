/* limiter.h: the limits and holds of queues and kinds. Limiters count in memory, so starting a job
 * writes nothing. may_start.h says how they hold back jobs. */
#ifndef BROKER_CORE_JOBS_LIMITER_H
#define BROKER_CORE_JOBS_LIMITER_H

#include "broker/core/jobs/lanes.h"
#include "broker/model/limit.h"

/* A limiter exists while its queue or kind has a limit or a hold. With the scope
 * LIMIT_OF_EACH_GROUP it only keeps the row, which the store applies. */
struct limiter {
    struct limit_row row;  /* the limiter owns the name */
    uint32_t used;         /* jobs at workers: running, prefetched or stopping */
    uint32_t unsent;       /* jobs in `used` whose start waits for a commit */
    uint64_t paid_ns;      /* the state of the rate (limit.h), by the clock for delays */
    uint8_t closed;        /* enum waits_reason: why nothing may start; WAITS_NONE: open */
    uint64_t opened_ms;    /* when the limiter last opened, by the same clock */
    uint64_t wake_ms;      /* when the hold ends, or the rate allows a start */
    struct heap_node node; /* in `timed`, unless wake_ms is UINT64_MAX */
    struct list lanes;     /* for a kind: the lanes of that kind */
};

struct limiters {
    struct strmap by_name[LIMIT_OF_GROUP]; /* for each scope: name -> struct limiter */
    struct heap timed;                     /* by wake_ms */
    uint32_t with_limits;                  /* number of limiters with more than a hold */
    uint64_t batch;                        /* the last batch that changed a limiter */
    bool counted;                          /* all runs from before the broker's start are known */
};

void limiters_init(struct core *core);
void limiters_boot(struct core *core, const struct boot *boot);
void limiters_fini(struct core *core);
void limiters_tick(struct core *core);
uint64_t limiters_deadline(const struct core *core);

/* Returns NULL if the queue or kind has no limit and no hold. */
struct limiter *limiter_find(const struct core *core, enum limit_scope scope, struct slice name);
/* Returns the limiter as clients see it. The view borrows the limiter's name. */
struct limit_view limiter_view(const struct core *core, const struct limiter *l);
/* Connects a new lane to the limiter of its kind. */
void limiter_attach_lane(struct core *core, struct lane *lane);
/* Applies the change in memory and adds it to the open batch. Returns WHY_NONE, or why nothing
 * changed. For a single group, use add_group_limit_op() instead. */
enum ignore_reason limiter_change(struct core *core, const struct limit_change *change);

/* What a job does, as far as limits are concerned. */
enum limited_step {
    LIMITED_TAKES_SLOT,
    LIMITED_FREES_SLOT,
    LIMITED_STARTS,
    LIMITED_AWAITS_COMMIT,
    LIMITED_STARTS_AFTER_COMMIT,
    LIMITED_WITHDRAWN /* the job awaited a commit, and does not start */
};
/* Updates the limiter's counts and rate for what a job does, and opens or closes the limiter. */
void limiter_update_usage(struct core *core, struct limiter *l, enum limited_step step);

/* Calls limiter_update_usage() for the limiters of the lane's queue and kind. */
static inline void lane_update_limiter_usage(struct core *core, const struct lane *lane,
                                             enum limited_step step)
{
    if (lane->queue->limiter)
        limiter_update_usage(core, lane->queue->limiter, step);
    if (lane->limiter)
        limiter_update_usage(core, lane->limiter, step);
}

/* ---- holds.c ---- */

/* What a handler asks to put on hold: the field `hold` of DETAIL. */
enum hold_scope { HOLD_NONE, HOLD_GROUP, HOLD_KIND, HOLD_QUEUE };
/* Puts the job's group, kind or queue on hold, as its handler requested with a snooze. `access` has
 * the worker's rights. */
void apply_handler_hold(struct core *core, const struct job *job, const struct run_end *end,
                        const struct access *access);
/* Converts a hold to Unix time, for clients. A hold that is over becomes all 0. */
struct hold hold_to_unix_time(const struct core *core, struct hold hold);
/* Adds an OP_GROUP_LIMIT with a copy of the change. */
struct op *add_group_limit_op(struct core *core, struct limit_change change);

#endif
