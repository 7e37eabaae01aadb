/* job_search.h: the filters of OP_LIST. */
#ifndef BROKER_MODEL_JOB_SEARCH_H
#define BROKER_MODEL_JOB_SEARCH_H

#include "proto/model/access.h"
#include "proto/model/job_state.h"

/* Special states for OP_LIST: any; parked or waiting for another attempt after a failure;
 * scheduled, ready or running; parked or failing. */
enum { LIST_ANY = -1, LIST_FAILED = -2, LIST_PENDING = -3, LIST_WITH_FAILURES = -4 };

/* In the store, running jobs are ready; only the core knows better. */
struct running_job {
    uint64_t id; /* first, for compare_u64() */
    uint32_t lane;
    uint8_t priority;
    struct slice worker;
};

/* More filters for OP_LIST. All 0: none. */
struct job_search {
    struct slice text;     /* words, as for text_search_begin() */
    bool whole_words;      /* none of them matches inside a longer word */
    bool no_values;        /* do not search args and results for them */
    struct slice id_paths; /* exceptions to no_values, as in LIST */
    /* Limits the submit time, or with `ended` or `failing`, the time of that event. 0: no limit */
    uint64_t since_ms, until_ms;
    bool ended;       /* only jobs that ended or were parked */
    uint32_t failing; /* only failing jobs with so many failures, by the time of the last */
    const struct access *within; /* only these queues; NULL: all */
    struct slice key; /* only the job of each queue that has this idempotency key; empty: any */
    struct slice unique_key; /* only the job of the queue and kind that holds it; empty: any */
    struct slice group;      /* only jobs of this group; empty: any */
    struct slice batch;      /* as for job_batch_filter_matches() */
    uint64_t except_retain_for_ms;
    enum blocked_filter blocked;
};

#endif
