/* file_results.h: what happens to the jobs of a file after they were sent: prints their IDs in the
 * order of the lines (--ids), and waits for their ends (--wait). Callbacks run in another thread,
 * so the lock protects everything here, and the owner's counts. */
#ifndef CLIENT_CLI_SUBMIT_FILE_RESULTS_H
#define CLIENT_CLI_SUBMIT_FILE_RESULTS_H

#include <pthread.h>

#include "client/cli/cli.h"
#include "client/cli/term/progress.h"
#include "proto/base/buf.h"
#include "proto/base/list.h"
#include "proto/model/job_state.h"

/* The job of one line, passed to its callbacks. One is allocated for every line, so it is small if
 * the file is not followed, which is the usual case. */
struct followed_job {
    struct followed *followed;
    uint64_t line;
    bool keyed; /* its idempotency key was derived from the line */
    struct followed_state {
        struct list order; /* in followed.unprinted */
        struct list open;  /* in followed.open */
        uint64_t id;       /* 0: there is no job */
        uint64_t look_ms;  /* earliest time to check whether it has expired, or is gone */
        bool missing;      /* at the last look, the broker did not have it */
        bool lost;         /* it is in followed.lost */
        bool answered;
    } state[]; /* one, if it is followed */
};

struct followed {
    struct cli *cli;
    bool ids, wait;
    pthread_mutex_t lock;
    pthread_cond_t all_ended;
    struct progress *progress; /* the caller's; while waiting, it shows ended jobs */
    struct list unprinted;     /* in the order of the lines */
    struct list open;          /* jobs that have not ended */
    struct list lost;          /* counted as gone, but their ends may still be reported */
    struct buf duplicates;     /* IDs of jobs whose ends only their first submitter gets */
    uint64_t printed, jobs, ended, told;
    uint64_t ended_ms;                /* when the last one ended */
    char obstacle[CLI_ABSENCE_BYTES]; /* why none has ended since then, or "" */
    uint64_t states[JOB_STATE_COUNT];
    uint64_t gone; /* not kept by the broker, so their ends are unknown */
};

void followed_init(struct followed *f, struct cli *cli, bool ids, bool wait,
                   struct progress *progress);
void followed_fini(struct followed *f);
/* followed_add(), followed_end() and followed_await() take the lock themselves. Call the others
 * with the lock held. */

/* Adds a line that is being sent; NULL when out of memory. */
struct followed_job *followed_add(struct followed *f, uint64_t line);
/* Adds a line without a job. */
void followed_skip(struct followed *f, uint64_t line);
/* The job was acknowledged or refused, or never sent (NULL). It is kept only if it is followed
 * further. */
void followed_answer(struct followed_job *job, const struct muster_ack *ack);
muster_end_fn followed_end;
/* Waits for the ends. Returns 0 or the exit status, as `muster wait` does. */
int followed_await(struct followed *f);
/* Prints how the jobs ended: for people ", 2 completed, 1 parked", as JSON in further keys. */
void followed_print_ends(const struct followed *f, FILE *out);

#endif
