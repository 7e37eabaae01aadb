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
struct file_results_job {
    struct file_results *results;
    uint64_t line;
    bool keyed; /* its idempotency key was derived from the line */
    struct file_results_state {
        struct list order; /* in followed.unprinted */
        struct list open;  /* in followed.open */
        uint64_t id;       /* 0: there is no job */
        uint64_t look_ms;  /* earliest time to check whether it has expired, or is gone */
        bool missing;      /* at the last look, the broker did not have it */
        bool lost;         /* it is in followed.lost */
        bool answered;
    } state[]; /* one, if it is followed */
};

struct file_results {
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

void file_results_init(struct file_results *f, struct cli *cli, bool ids, bool wait,
                       struct progress *progress);
void file_results_fini(struct file_results *f);
/* file_results_add(), followed_end() and file_results_await() take the lock themselves. Call the
 * others with the lock held. */

/* Adds a line that is being sent; NULL when out of memory. */
struct file_results_job *file_results_add(struct file_results *f, uint64_t line);
/* Adds a line without a job. */
void file_results_skip(struct file_results *f, uint64_t line);
/* The job was acknowledged or refused, or never sent (NULL). It is kept only if it is followed
 * further. */
void file_results_answer(struct file_results_job *job, const struct muster_ack *ack);
muster_end_fn followed_end;
/* Waits for the ends. Returns 0 or the exit status, as `muster wait` does. */
int file_results_await(struct file_results *f);
/* Prints how the jobs ended: for people ", 2 completed, 1 parked", as JSON in further keys. */
void file_results_print_ends(const struct file_results *f, FILE *out);

#endif
