/* steps.h: table STEP. A job with JOB_STEPS has one row of totals, and a row for each step. Other
 * jobs have no rows there. Functions that return steps copy their slices into `page`. */
#ifndef BROKER_STORE_TABLES_STEPS_H
#define BROKER_STORE_TABLES_STEPS_H

#include "broker/store/inner.h"

struct step_totals {
    uint32_t count;
    uint64_t value_bytes;
    struct slice awaited; /* name of the step that a run last waited for; empty: none */
};

/* These two decode the content of a row, and return false if it is invalid. The results borrow from
 * the row. */
bool step_decode(struct dec *d, struct slice name, struct step *ret);
bool step_totals_decode(struct dec *d, struct step_totals *ret);
/* Like step_decode(), for a row that a cursor has found. */
bool step_row_decode(struct slice key, struct slice value, struct step *ret);

/* Whether the job may have JOB_ASLEEP. `awaited` is as from step_read_awaited(). */
static inline bool is_scheduled_with_open_wait(const struct job_head *job,
                                               const struct step *awaited)
{
    return job->state == JOB_SCHEDULED && !(job->flags & JOB_BLOCKED) && awaited &&
           step_is_open_wait(awaited);
}

/* The time until the step's deadline; DELAY_MAX_MS if it has none. */
uint64_t step_left_ms(const struct store *s, const struct step *step);

/* MUSTER_ENOTFOUND: the job has no such step. */
int step_get(struct store *s, uint64_t id, struct slice name, struct page *page,
             struct step *ret) MUSTER_MUSTCHECK;
int step_put(struct store *s, uint64_t id, const struct step *step) MUSTER_MUSTCHECK;
int step_totals_put(struct store *s, uint64_t id, const struct step_totals *t) MUSTER_MUSTCHECK;
/* Returns the bytes that the steps add to the space of a parked job. */
uint64_t step_totals_bytes(const struct step_totals *t);

/* The following functions take any job's head, and treat a job without JOB_STEPS as empty. */

/* Reads the totals of the job's steps. If `page` is NULL, ret->awaited is left empty. */
int step_totals_get(struct store *s, const struct job_head *job, struct page *page,
                    struct step_totals *ret) MUSTER_MUSTCHECK;
/* Reads the step that a run last waited for, which may be closed by now. *ret is NULL if there is
 * none. */
int step_read_awaited(struct store *s, const struct job_head *job, struct page *page,
                      const struct step **ret) MUSTER_MUSTCHECK;
/* Reads all steps of the job, in order. Values larger than `value_max` bytes are left out. */
int steps_read(struct store *s, const struct job_head *job, size_t value_max, struct page *page,
               struct step_list *ret) MUSTER_MUSTCHECK;
int steps_drop(struct store *s, const struct job_head *job) MUSTER_MUSTCHECK;

/* Appends the steps to s->gather for the history, with at most `values_max` bytes of values. */
int steps_pack(struct store *s, const struct job_head *job, size_t values_max) MUSTER_MUSTCHECK;
/* Whether all steps that steps_pack() has packed can be decoded. An empty slice is valid, and has
 * no steps. */
bool steps_packed_is_valid(struct slice packed);
/* The reverse of steps_pack(); `value_max` is as in steps_read(). */
int steps_unpack(struct store *s, struct slice packed, size_t value_max, struct page *page,
                 struct step_list *ret) MUSTER_MUSTCHECK;

#endif
