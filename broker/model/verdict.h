/* verdict.h: what becomes of a nominal time of a schedule, as the core tells the store. */
#ifndef BROKER_MODEL_VERDICT_H
#define BROKER_MODEL_VERDICT_H

#include "proto/model/schedule.h"

/* What was decided for a nominal time of a schedule. */
struct ledger_row {
    uint64_t nominal_ms; /* Unix ms; model/schedule.h says what other than whole seconds means */
    uint64_t judged_ms;
    uint64_t job;      /* the ID of the job, if the schedule fired */
    uint64_t first_ms; /* if the row stands for many nominal times, the first; otherwise 0 */
    uint32_t count;    /* if the row stands for many nominal times, how many; otherwise 0 */
    uint8_t verdict;   /* enum fire_verdict, below VERDICT_STORED_COUNT */
    uint8_t reason;    /* enum fire_reason */
};

/* The nominal times that may have run although the ledger has no row for them, in Unix ms, both
 * included. The ledger knows about all other times. */
struct forgotten_times {
    uint64_t from_ms;    /* when the schedule was created; 0: unknown */
    uint64_t through_ms; /* 0: nothing is forgotten */
};

/* A ledger row to be written, and the schedule's state after it. The store has the last word. The
 * operation's result is MUSTER_EINUSE if the nominal time has a row that may not be replaced; a
 * chained verdict then still advances through_ms. It is MUSTER_ESTATE, with nothing done, if
 * previous_ms does not match. */
struct verdict_op {
    uint32_t schedule; /* the schedule's number */
    bool chained; /* previous_ms must equal the schedule's through_ms, which moves to this row */
    uint64_t previous_ms;
    uint8_t over; /* bits of enum fire_verdict: rows that may be replaced */
    struct ledger_row row;
    uint64_t keep_ms;    /* older rows may be deleted, a few with each operation */
    uint64_t waiting_ms; /* the nominal time that waits after this; 0: none */
    uint64_t *runs;      /* IDs of the runs that may be alive after this, with the new one */
    uint32_t run_count;
    struct ledger_row missed; /* out, if the row was written: as in the schedule's state */
    void *owner;              /* for the core's own use */
};

/* Whether the row is a single time that was missed although `catch_up` did not ask for that. */
static inline bool ledger_row_is_unwanted_miss(const struct ledger_row *row)
{
    return row->verdict == VERDICT_MISSED && row->reason != REASON_SUPERSEDED && !row->count;
}

/* Whether a run that finds its queue at max_waiting is recorded as missed. A run that a person has
 * asked for is refused instead. */
static inline bool full_queue_counts_as_missed(const struct verdict_op *v)
{
    return v->chained || v->over & 1u << VERDICT_WAITING;
}

/* Changes the row to say that the run was missed because its queue was full. */
static inline void ledger_row_set_queue_full(struct ledger_row *row)
{
    row->verdict = VERDICT_MISSED;
    row->reason = REASON_QUEUE_FULL;
    row->job = 0;
}

#endif
