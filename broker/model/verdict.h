/* verdict.h: what becomes of a nominal time of a schedule, as the core tells the store. */
#ifndef BROKER_MODEL_VERDICT_H
#define BROKER_MODEL_VERDICT_H

#include "proto/model/schedule.h"

/* What was decided for a nominal time of a schedule. */
struct ledger_row {
    uint64_t nominal_ms; /* Unix ms; model/schedule.h says what other than whole seconds means */
    uint64_t judged_ms;
    uint64_t job;      /* fired: its id */
    uint64_t first_ms; /* a row for many: the first of them; 0: it is one */
    uint32_t count;    /* a row for many: how many; 0: it is one */
    uint8_t verdict;   /* enum fire_verdict, below VERDICT_STORED_COUNT */
    uint8_t reason;    /* enum fire_reason */
};

/* A row to be written, and the schedule's state after it. The store is the judge: result is
 * MUSTER_EINUSE when the nominal time has a row that may not be replaced (a chained one counts as
 * judged all the same), and MUSTER_ESTATE, with nothing done, when the chain is broken. */
struct verdict_op {
    uint32_t schedule; /* number */
    bool chained;      /* previous_ms must be the schedule's through_ms, which this row then is */
    uint64_t previous_ms;
    uint8_t over; /* bits of enum fire_verdict: rows that may be replaced */
    struct ledger_row row;
    uint64_t keep_ms;    /* rows judged before this may go: a few with each operation */
    uint64_t waiting_ms; /* the nominal time that waits after this; 0: none */
    uint64_t *runs; /* runs that may be alive after this, in the arena; also the new one's id */
    uint32_t run_count;
    void *owner; /* the core's own */
};

/* Whether a run that finds its queue at max_waiting is recorded as missed. One that a person has
 * asked for is refused instead. */
static inline bool verdict_may_miss(const struct verdict_op *v)
{
    return v->chained || v->over & 1u << VERDICT_WAITING;
}

static inline void ledger_row_miss(struct ledger_row *row)
{
    row->verdict = VERDICT_MISSED;
    row->reason = REASON_QUEUE_FULL;
    row->job = 0;
}

#endif
