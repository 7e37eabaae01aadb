/* pace.h: how many due jobs may be on their way to the disk.
 *
 * Jobs become due in any order, so each may change pages of its own. What that costs depends on the
 * disk, and everybody's submits wait behind it. Like a congestion window, the limit therefore
 * follows how long the last jobs had to wait for their commit. Times are monotonic. */
#ifndef BROKER_CORE_JOBS_PACE_H
#define BROKER_CORE_JOBS_PACE_H

#include "broker/model/batch.h"

struct pace {
    uint64_t uncommitted; /* due jobs in batches that are not durable yet */
    uint64_t limit;       /* for that number */
    uint64_t expires_ms;  /* from then on, the limit says nothing about the next jobs */
    uint64_t small_us;    /* duration of the last small commit */
    uint64_t sync_us;     /* the shorter of the last two */
    uint32_t probes;      /* how many small commits are still to come at the start of the burst */
};

/* Resets the limit after a pause, so that each burst starts with small commits. `due_jobs` are
 * waiting to become ready. */
void pace_tick(struct pace *pace, uint32_t due_jobs, uint64_t now_ms);
/* Counts a due job that is changed in this batch. */
void pace_add_job(struct pace *pace, struct batch *b, uint64_t now_ms);
/* Adjusts the limit, now that this batch is durable. */
void pace_on_commit(struct pace *pace, const struct batch *b, uint64_t now_ms);

#endif
