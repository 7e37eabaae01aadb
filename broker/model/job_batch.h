/* job_batch.h: a batch of jobs as users know it, and the rule that says when a job that waits for
 * batches may go. A batch has *members* and *waiters*. */
#ifndef BROKER_MODEL_JOB_BATCH_H
#define BROKER_MODEL_JOB_BATCH_H

#include "broker/model/job.h"
#include "proto/model/access.h"
#include "proto/model/job_batch_names.h"
#include "proto/model/job_batch_state.h"

/* Times are Unix ms, or 0 if it has not happened. */
struct job_batch {
    uint64_t number; /* first ID of the SUBMIT that began it; no member has a lower one */
    uint64_t low; /* the lowest number of this batch and all that it waits for, even indirectly */
    /* ended_ms is set while the batch is failed or completed */
    uint64_t created_ms, sealed_ms, ended_ms;
    uint64_t members; /* jobs that were ever accepted */
    uint64_t pending; /* members that wait, run or are stopping */
    uint64_t parked, completed;
    uint64_t lost;    /* members that were cancelled (even if still stopping), expired or deleted */
    uint64_t waiters; /* jobs that name the batch in `after` and have not ended */
    uint64_t failed_job, failed_ms;    /* the first member that was parked or lost, and when */
    uint64_t results, results_dropped; /* kept; not kept for lack of space */
    uint64_t source, position;         /* SUBMIT's `source`, and how many jobs came from it */
    uint64_t agenda_ms;                /* the time of its row on the agenda; 0: it has none */
    uint64_t sweep_from; /* the ID from which waiters are to be judged again; 0: none are */
    bool cancelled;
    struct slice queue; /* of its first member */
    struct slice after; /* up to 32 batches that its members wait for, with commas between */
};

/* The fields of a SUBMIT that concern its batch of jobs, and that the jobs do not keep. */
struct job_batch_terms {
    uint64_t expect, source, position;
    bool seal;
};

struct job_batch_totals {
    uint64_t in_state[JOB_BATCH_STATE_COUNT];
    uint64_t oldest_ms; /* creation time of the oldest batch that has not ended; 0: none */
};

struct job_batch_view {
    struct slice name;
    struct job_batch batch;
};

/* A member that has not completed, and so holds up its batch. */
#define HOLDERS_MAX 10
struct job_batch_holder {
    uint64_t id;
    uint8_t state; /* as stored */
    struct slice queue, kind;
};

struct kept_result {
    uint64_t id;
    struct slice queue, result; /* msgpack, or empty */
};

static inline bool job_batch_cannot_complete(const struct job_batch *b)
{
    return b->lost || b->cancelled;
}

static inline enum job_batch_state job_batch_state(const struct job_batch *b)
{
    if (!b->sealed_ms)
        return JOB_BATCH_OPEN;
    if (b->pending)
        return JOB_BATCH_RUNNING;
    if (job_batch_cannot_complete(b))
        return JOB_BATCH_FAILED;
    return b->parked ? JOB_BATCH_PARKED : JOB_BATCH_COMPLETED;
}

/* A filter for batches is a name, the beginning of names with a * after it, or empty for any. */
static inline bool job_batch_filter_is_exact(struct slice wanted)
{
    return wanted.len && wanted.data[wanted.len - 1] != '*';
}

/* Whether the filter includes the members of `batch`, which is empty for other jobs. */
static inline bool job_batch_filter_matches(struct slice wanted, struct slice batch)
{
    const struct access pattern = {.patterns = &wanted, .count = 1};
    return !wanted.len || (batch.len && access_covers(&pattern, batch));
}

/* Whether the batch has completed, or would complete if it were sealed. */
static inline bool job_batch_all_completed(const struct job_batch *b)
{
    return b->completed == b->members && !b->cancelled;
}

/* Whether no job refers to the batch any more. */
static inline bool job_batch_is_unreferenced(const struct job_batch *b)
{
    return !b->pending && !b->parked && !b->waiters;
}

/* Returns how many batches a job is in or waits for. */
static inline uint8_t job_count_related_batches(const struct job_spec *spec)
{
    uint8_t awaited = (uint8_t)job_batch_names_count(spec->after);
    return spec->batch.len ? (uint8_t)(awaited + 1) : awaited;
}

/* What one batch means for a job that waits for it. Of all the job's batches, the highest value
 * counts. */
enum waiter_verdict {
    WAITER_MAY_GO,     /* unless another batch objects */
    WAITER_NOT_NEEDED, /* the job is cancelled, unless another batch objects */
    WAITER_WAITS,
    WAITER_GOES,
    WAITER_BATCH_FAILED,
};

static inline enum waiter_verdict job_batch_waiter_verdict(const struct job_batch *b,
                                                           enum run_if run_if)
{
    enum job_batch_state state = job_batch_state(b);
    if (run_if == RUN_IF_ENDED)
        return state > JOB_BATCH_RUNNING ? WAITER_MAY_GO : WAITER_WAITS;
    if (state == JOB_BATCH_COMPLETED)
        return run_if == RUN_IF_FAILED ? WAITER_NOT_NEEDED : WAITER_MAY_GO;
    if (run_if == RUN_IF_FAILED)
        return b->parked || job_batch_cannot_complete(b) ? WAITER_GOES : WAITER_WAITS;
    return job_batch_cannot_complete(b) ? WAITER_BATCH_FAILED : WAITER_WAITS;
}

#endif
