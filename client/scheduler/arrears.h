/* arrears.h: which nominal times of a schedule are owed now, and what to request for each. Pure:
 * the time is an argument. Long outages are counted in parts, so that other schedules need not
 * wait. */
#ifndef CLIENT_SCHEDULER_ARREARS_H
#define CLIENT_SCHEDULER_ARREARS_H

#include "client/cron/plan.h"
#include "proto/model/schedule.h"

/* This many of the latest missed times have rows of their own; older ones share one. */
#define ARREARS_ROWS 1000

/* A nominal time, or several in one row, as in FIRE. */
struct due_item {
    uint64_t previous_ms, nominal_ms;
    uint64_t first_ms; /* for a row about several times; 0: a single one */
    uint32_t count;    /* their number; 0: a single one */
    uint8_t ask;       /* enum fire_ask */
};

/* Progress of the count for a row about several times. */
struct span_count {
    int64_t after; /* position in the plan to which it belongs */
    int64_t first, last, until;
    uint64_t count;
    bool complete;
};

/* What a schedule requests, and the state of its outage; initially all zero. */
struct arrears {
    uint64_t window_ms;
    uint8_t policy;          /* enum catch_up */
    bool counted;            /* the rest of this outage gets no further row about several times */
    struct span_count *span; /* while there is one */
};

/* Fills in up to `max` items that are owed after `through_ms` at `now_ms`, in order, and returns
 * their number. 0: nothing is due or, with *ret_more, the count continues in the next call. `steps`
 * limits how many other times of the plan may be examined, and is reduced accordingly. */
size_t arrears_owed(struct arrears *c, const struct plan *plan, uint64_t through_ms,
                    uint64_t now_ms, int *steps, struct due_item *items, size_t max,
                    bool *ret_more);
/* Forgets the outage, because everything is judged, or the plan has changed. */
void arrears_reset(struct arrears *c);

#endif
