/* limiter.h: the limits and holds of queues and kinds. They count in memory, so a start writes
 * nothing. may_start.h says how they hold back jobs. */
#ifndef BROKER_CORE_JOBS_LIMITER_H
#define BROKER_CORE_JOBS_LIMITER_H

#include "broker/core/jobs/lanes.h"
#include "broker/model/limit.h"

/* Exists while it has a limit or a hold. That of "each group" only keeps its row. */
struct limiter {
    struct limit_row row;  /* the name is in memory of its own */
    uint32_t used;         /* jobs at workers: running, prefetched or stopping */
    uint32_t unsent;       /* those of them whose start waits for a commit, and is not charged */
    uint64_t paid_ns;      /* of its rate, by the clock for delays */
    uint8_t closed;        /* enum waits_reason: why nothing may start; WAITS_NONE: open */
    uint64_t opened_ms;    /* when it last opened, by the same clock */
    uint64_t wake_ms;      /* when its hold ends, or its rate allows a start */
    struct heap_node node; /* in `timed`, if there is such a time */
    struct list lanes;     /* of a kind */
};

struct limiters {
    struct strmap by_name[LIMIT_OF_GROUP]; /* for each scope: name -> struct limiter */
    struct heap timed;                     /* by wake_ms */
    uint32_t with_limits;                  /* those that have more than a hold */
    uint64_t batch;                        /* the last one that changed them */
    bool counted;                          /* all runs from before the broker's start are known */
};

void limiters_init(struct core *core);
void limiters_boot(struct core *core, const struct boot *boot);
void limiters_fini(struct core *core);
void limiters_tick(struct core *core);
uint64_t limiters_deadline(const struct core *core);

/* NULL: it has no limit and no hold. */
struct limiter *limiter_find(const struct core *core, enum limit_scope scope, struct slice name);
/* Borrows the name from the limiter. */
struct limit_view limiter_view(const struct core *core, const struct limiter *l);
/* Connects a new lane to the limiter of its kind. */
void limiter_join(struct core *core, struct lane *lane);
/* Makes the change in memory and in the open batch. Returns WHY_NONE, or why nothing changed. Not
 * for a single group. */
enum ignore_reason limiter_change(struct core *core, const struct limit_change *change);

/* What a job does, as far as limits are concerned. */
enum limited_step {
    LIMITED_TAKES_SLOT,
    LIMITED_FREES_SLOT,
    LIMITED_STARTS,
    LIMITED_AWAITS_COMMIT,
    LIMITED_STARTS_AFTER_COMMIT,
    LIMITED_WITHDRAWN /* it awaited a commit, and does not start */
};
void limiter_count(struct core *core, struct limiter *l, enum limited_step step);

static inline void limiters_count(struct core *core, const struct lane *lane,
                                  enum limited_step step)
{
    if (lane->queue->limiter)
        limiter_count(core, lane->queue->limiter, step);
    if (lane->limiter)
        limiter_count(core, lane->limiter, step);
}

/* ---- holds.c ---- */

/* DETAIL's `hold`. */
enum hold_scope { HOLD_NONE, HOLD_GROUP, HOLD_KIND, HOLD_QUEUE };
/* Holds what the job's handler asked for with its snooze. `access` is that of the worker. */
void hold_for(struct core *core, const struct job *job, const struct run_end *end,
              const struct access *access);
/* A hold as people see it: in Unix time, and all 0 if it is over. */
struct hold hold_shown(const struct core *core, struct hold hold);
/* Adds an OP_GROUP_LIMIT with a copy of the change. */
struct op *group_change(struct core *core, struct limit_change change);

#endif
