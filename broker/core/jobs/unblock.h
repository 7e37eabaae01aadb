/* unblock.h: asks the store for blocked jobs. The core knows nothing about groups or batches: only
 * in which bands some wait for their turn, and when the store's agenda has work. */
#ifndef BROKER_CORE_JOBS_UNBLOCK_H
#define BROKER_CORE_JOBS_UNBLOCK_H

#include "broker/core/jobs/lanes.h"

struct unblock {
    struct list bands;  /* that may be hungry */
    uint64_t agenda_ms; /* as last reported */
    uint64_t stale_seq; /* jobs of groups below it have to pass the gate again when they start */
    uint64_t runs_ms;   /* when the store was last told which jobs run */
    uint32_t changes;   /* of jobs with a group, in the open batch */
    uint32_t asking;    /* OP_UNBLOCKs on their way */
    bool members;       /* the open batch changes some of a batch of jobs */
    bool wants_runs;    /* the store has asked which jobs run */
    bool listing;       /* such a list is on its way to the store */
    bool behind;        /* the last one left work on the agenda */
    bool unsettled;     /* the store may count cancelled runs from before the start */
};

/* Takes what the store says at the start, or after a commit. */
void unblock_report(struct core *core, const struct flow_report *report);
/* Makes sure that the band's hunger is checked before the batch is sealed. */
void unblock_touch(struct core *core, struct band *band);
/* The open batch changes a job with a group or batches, so those that wait for it may be free. */
void unblock_after(struct core *core, const struct job *job);
/* Limits of groups may have changed since the jobs that are ready now were admitted. */
void unblock_outdate(struct core *core);
/* Whether the store has to confirm the job's start for that reason. */
static inline bool unblock_is_stale(const struct unblock *u, const struct job *job)
{
    return job->head.flags & JOB_GROUPED && job->head.seq < u->stale_seq;
}
/* Whether unblock_ask() has something to look at. */
bool unblock_wanted(const struct core *core);
/* Ends the open batch with an OP_UNBLOCK, if one is needed. Call it just before sealing. */
void unblock_ask(struct core *core);
uint64_t unblock_deadline(const struct core *core);

#endif
