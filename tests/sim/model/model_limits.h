/* model_limits.h: the limits and holds that were asked for, and the starts under them. A change may
 * be in force from its arrival on, and must be once the store has been idle. Times are those of the
 * broker. */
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
    struct limit limit;         /* in force; for a group, with those for each group */
    /* the last time that each concurrency may have been in force; the last entry: none */
    uint64_t allowed_ms[CONCURRENCY_MOST + 2];
    uint64_t rate_since_ms;         /* the rate has been in force since then, or NOT_YET */
    uint64_t rate_free_ms;          /* from then on, it must allow a start */
    uint64_t starts[STARTS_KEPT];   /* the earliest time at which each may have been charged */
    uint32_t start_count;           /* under this rate */
    uint64_t held_since_ms;         /* or NOT_YET */
    uint64_t held_ms, hold_over_ms; /* it is held until the first, and not after the second */
    uint64_t hold_batch;            /* the last one in which a handler held it */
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
void known_limits_ask(struct known_limits *l, const struct asked_change *change);
/* Call this after known_scope_hold() for the handlers' holds in the batch. */
void known_limits_commit(struct known_limits *l, uint64_t batch, uint64_t now_ms);
void known_limits_settle(struct known_limits *l, uint64_t now_ms);
void known_limits_crash(struct known_limits *l, uint64_t now_ms);

/* A handler's hold is committed. */
void known_scope_hold(struct known_scope *s, const struct asked_change *hold, uint64_t now_ms);
/* A start may have been charged to its rate. */
void known_scope_charge(struct known_scope *s, uint64_t now_ms);

/* Limits apply to a job as they are when it is handed out. */
struct start {
    const char *job;
    uint64_t passed_ms, charged_ms; /* the earliest times for passing, and for charging the rate */
    uint64_t sent_ms;
    uint32_t running; /* with this one */
    bool prefetched;
    bool timed; /* the clock was never set, so rates and holds can be judged */
};
void known_scope_judge(struct known_scope *s, const struct start *start);
/* Whether it must allow another start now. */
bool known_scope_allows(const struct known_scope *s, uint64_t used, uint64_t now_ms);

#endif
