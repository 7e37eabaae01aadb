/* model_limits.h: the limits and holds that were asked for, and the starts under them. A changed
 * limit may apply as soon as its request arrives, and must apply once the store has been idle.
 * Times are those of the broker. */
#ifndef TESTS_CORE_MODEL_LIMITS_H
#define TESTS_CORE_MODEL_LIMITS_H

#include "broker/model/limit.h"
#include "tests/sim/model/model_peers.h"

#define CONCURRENCY_MOST 4
#define BURST_MOST       3
#define PERIOD_MOST_MS   2000
#define STARTS_KEPT      16
#define CHANGES_MOST     512
#define NOT_YET          UINT64_MAX

/* A queue, a kind, or a group. */
struct known_scope {
    char name[24];
    struct limit asked, stored; /* its own limits */
    struct limit limit;         /* the limits in force; a group inherits those for each group */
    /* For each concurrency, the last time that it may have been in force. The last entry stands for
     * no limit. */
    uint64_t allowed_ms[CONCURRENCY_MOST + 2];
    uint64_t rate_since_ms;         /* the rate has been in force since then, or NOT_YET */
    uint64_t rate_free_ms;          /* from then on, the rate must allow a start */
    uint64_t starts[STARTS_KEPT];   /* for each recent start, the earliest time of its charge */
    uint32_t start_count;           /* starts since the rate last changed */
    uint64_t held_since_ms;         /* since when the hold has surely been in force, or NOT_YET */
    uint64_t held_ms, hold_over_ms; /* the hold ends between these two times */
    uint64_t hold_batch;            /* the last batch in which a handler set a hold */
};

struct known_limits {
    struct known_scope queues[NAMES], kinds[NAMES], each_group[NAMES], groups[NAMES][GROUP_NAMES];
    struct asked_change { /* not committed yet */
        struct known_scope *scope;
        struct limit limit;
        bool holds;
        uint64_t batch, asked_ms, hold_ms;
    } changes[CHANGES_MOST];
    uint32_t change_count;
    bool unsettled;
};

void known_limits_init(struct known_limits *l);
/* A LIMIT_SET has reached the core, and is part of this batch. */
void known_limits_add_change(struct known_limits *l, const struct asked_change *change);
/* Call this after known_scope_hold() for the handlers' holds in the batch. */
void known_limits_commit(struct known_limits *l, uint64_t batch, uint64_t now_ms);
/* Notes that all requested changes must apply from now on. Call it when the store is idle. */
void known_limits_mark_in_force(struct known_limits *l, uint64_t now_ms);
void known_limits_on_crash(struct known_limits *l, uint64_t now_ms);

/* A handler's hold is committed. */
void known_scope_hold(struct known_scope *s, const struct asked_change *hold, uint64_t now_ms);
/* Notes that the broker may have counted a start against the scope's rate just now. */
void known_scope_charge_rate(struct known_scope *s, uint64_t now_ms);

/* One start of a job, which is checked against the limits in force when the job was handed out. */
struct start {
    const char *job;
    uint64_t passed_ms, charged_ms; /* the earliest times for passing, and for charging the rate */
    uint64_t sent_ms;
    uint32_t running; /* running jobs in the scope, including this one */
    bool prefetched;
    bool timed; /* the clock was never set, so rates and holds can be judged */
};
void known_scope_check_start(struct known_scope *s, const struct start *start);
/* Whether the scope's limits must allow another start now, with `used` jobs running. */
bool known_scope_allows_start(const struct known_scope *s, uint64_t used, uint64_t now_ms);

#endif
