/* census.h: the number of jobs in each lane, which is kept only in memory.
 *
 * Counting the stored jobs at the start would delay it, so OP_CENSUS counts them later, in slices.
 * A change behind the census's position is counted at once, and a change ahead of it is seen when
 * the census gets there. */
#ifndef BROKER_STORE_TABLES_CENSUS_H
#define BROKER_STORE_TABLES_CENSUS_H

#include "broker/model/job.h"

struct lane;
struct store;

/* The first rows that are not counted yet. */
struct lane_census {
    bool has_all_rows; /* in JOB */
    uint64_t id;
    bool has_all_inline; /* the jobs that are stored inline in READY */
    uint32_t lane;
    uint8_t priority;
    uint64_t seq;
};

/* Call this whenever the lanes and queues were loaded. */
void census_begin(struct store *s);
/* A job with a row by ID enters (1) or leaves (-1) its state. */
void census_count_row(const struct store *s, struct lane *lane, const struct job_head *head,
                      int change);
/* The same for jobs that are stored inline in READY. Several new ones begin at `seq`. */
void census_count_inline(const struct store *s, struct lane *lane, uint8_t priority, uint64_t seq,
                         int64_t change);

#endif
