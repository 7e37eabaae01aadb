/* harness.h: one core with a store, in virtual time. Batches wait until a test commits them, and
 * durable ones until a test delivers them. A crash discards the core and whatever was not
 * committed. */
#ifndef TESTS_LIB_HARNESS_H
#define TESTS_LIB_HARNESS_H

#include "broker/core/core.h"
#include "broker/store/store.h"

#define HARNESS_BATCHES       8
#define HARNESS_START_WALL_MS 1700000000000ull /* a whole second, as nominal times are */

/* All are called with `ctx`, and may be NULL. */
struct harness_hooks {
    /* Before the store is opened. */
    void (*store)(void *ctx, struct store_options *options);
    /* For an ACT_JOBS: returns true if the frame is accepted. */
    bool (*jobs)(void *ctx, const struct action *action);
    /* For every action except ACT_STORE; for ACT_JOBS, before the hook above. */
    void (*action)(void *ctx, const struct action *action);
    /* During a step, before its actions: an event that had no effect, and why. */
    void (*ignored)(void *ctx, const struct ignored *ignored);
    /* A batch has been sealed. */
    void (*sealed)(void *ctx, struct batch *batch);
    /* A batch is about to be committed; its answers may still be changed. */
    void (*committing)(void *ctx, struct batch *batch);
    /* A batch is durable. */
    void (*committed)(void *ctx, struct batch *batch);
    /* The core has processed an event, and its actions have been carried out. */
    void (*stepped)(void *ctx, const struct event *event);
    /* The core or the store has failed, and the broker would exit. NULL: the test does. */
    void (*failed)(void *ctx, int error, const char *why);
};

struct harness {
    struct core *core;
    struct store *store;
    struct boot boot;
    struct schedule_def *defs; /* definitions of the schedules in the store */
    struct core_options options;
    uint64_t now_ms; /* monotonic */
    int64_t wall_offset;
    struct batch *queued[HARNESS_BATCHES], *durable[HARNESS_BATCHES];
    uint32_t queued_count, durable_count;
    bool down; /* it has failed; nothing happens until harness_crash() */
    const struct harness_hooks *hooks;
    void *ctx;
};

/* Opens a store in memory and starts a core on it. Ends the process on an error, since that is a
 * bug in the tests. */
void harness_start(struct harness *h, const struct core_options *options,
                   const struct harness_hooks *hooks, void *ctx);
void harness_stop(struct harness *h);

static inline uint64_t harness_wall_ms(const struct harness *h)
{
    return (uint64_t)((int64_t)h->now_ms + h->wall_offset);
}

/* Sets the event's times and processes it. */
void harness_step(struct harness *h, struct event *event);
void harness_plain(struct harness *h, enum event_type type);
/* Sends a client's ASK, for what the store reads; slices must be static. */
void harness_ask(struct harness *h, route_t route, uint64_t request, const struct op *read);
/* Does what the loop does after the messages: TICK if it is due, TURN if it is wanted. */
void harness_turn(struct harness *h);

/* Commits the first `count` sealed batches in one transaction. */
void harness_commit(struct harness *h, uint32_t count);
/* Delivers the first durable batch. Returns false if there is none. */
bool harness_deliver(struct harness *h);
/* Commits and delivers, with turns, until nothing is left to do. */
void harness_settle(struct harness *h);

/* Kills the broker and starts it again from what is durable. */
void harness_crash(struct harness *h);

/* Advances to `now_ms`, with a turn at each deadline of the core; `settle` also commits after
 * each. */
void harness_advance(struct harness *h, uint64_t ms, bool settle);

#endif
