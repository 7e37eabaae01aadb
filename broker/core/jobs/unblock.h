/* unblock.h: asks the store to make blocked jobs ready. The core knows nothing about groups or
 * batches of jobs. It knows only in which bands blocked jobs wait, and when the store's agenda has
 * work. */
#ifndef BROKER_CORE_JOBS_UNBLOCK_H
#define BROKER_CORE_JOBS_UNBLOCK_H

#include "broker/core/jobs/lanes.h"

struct unblock {
    struct list bands;  /* bands that may lack jobs */
    uint64_t agenda_ms; /* when the store's agenda has work, as last reported */
    uint64_t stale_seq; /* a grouped job with a lower seq has to pass the gate again */
    uint64_t runs_ms;   /* when the store was last told which jobs run */
    uint32_t changes;   /* changes of grouped jobs in the open batch */
    uint32_t asking;    /* OP_UNBLOCKs on their way */
    bool members;       /* the open batch changes a member of a job batch */
    bool wants_runs;    /* the store has asked which jobs run */
    bool listing;       /* the list of running jobs is on its way to the store */
    bool behind;        /* the last OP_UNBLOCK left work on the agenda */
    bool unsettled;     /* the store may count cancelled runs from before the start */
};

/* Processes the store's report on blocked jobs, at the start or after a commit. */
void unblock_on_store_report(struct core *core, const struct flow_report *report);
/* Makes sure that, before the batch is sealed, the band is checked for a lack of jobs. */
void unblock_check_band_later(struct core *core, struct band *band);
/* Call this when the open batch changes a job with a group or job batches: jobs that wait for it
 * may become free. */
void unblock_on_job_change(struct core *core, const struct job *job);
/* Marks all ready jobs of groups as stale, because the limits that admitted them may have
 * changed. */
void unblock_mark_admissions_stale(struct core *core);
/* Whether the job was admitted under limits that may have changed, so that the store has to confirm
 * its start. */
static inline bool is_admission_stale(const struct unblock *u, const struct job *job)
{
    return job->head.flags & JOB_GROUPED && job->head.seq < u->stale_seq;
}
/* Whether unblock_add_op() may have something to ask the store. */
bool unblock_is_needed(const struct core *core);
/* Ends the open batch with an OP_UNBLOCK, if one is needed. Call it just before sealing. */
void unblock_add_op(struct core *core);
uint64_t unblock_deadline(const struct core *core);

#endif
