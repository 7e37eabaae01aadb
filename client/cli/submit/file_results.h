/* file_results.h: what happens to the jobs of a file after they were sent: prints their IDs in the
 * order of the lines (--ids), and waits for their ends (--wait). Callbacks run in another thread,
 * so the lock protects everything here, and the owner's counts. */
#ifndef CLIENT_CLI_SUBMIT_FILE_RESULTS_H
#define CLIENT_CLI_SUBMIT_FILE_RESULTS_H

#include <pthread.h>

#include "client/cli/cli.h"
#include "client/cli/jobs/parked_report.h"
#include "client/cli/term/progress.h"
#include "proto/base/buf.h"
#include "proto/base/list.h"
#include "proto/model/job_state.h"

/* The job of one line, which is passed to its callbacks. One is allocated for every line, so it
 * lacks `state` in the usual case, without --ids and --wait. */
struct file_results_job {
    struct file_results *results;
    uint64_t line;
    bool keyed;  /* its idempotency key was derived from the line */
    bool member; /* it belongs to the batch of --batch */
    struct file_results_state {
        struct list order; /* in file_results.unprinted */
        struct list open;  /* in file_results.open or file_results.lost */
        uint64_t id;       /* 0 if the line has no job */
        uint64_t check_ms; /* when to check next whether the job has expired or is gone */
        bool missing;      /* the broker did not have the job at the last check */
        bool lost;         /* the job is in file_results.lost */
        bool answered;
        uint16_t args_len; /* 0 if they are too long to be kept */
    } state[]; /* one element with --ids or --wait, otherwise none; with --wait, the args follow */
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
    uint64_t printed, jobs, ended, reported;
    uint64_t ended_ms;                /* when the last job ended */
    char obstacle[CLI_ABSENCE_BYTES]; /* why no job has ended since then, or "" */
    uint64_t states[JOB_STATE_COUNT];
    uint64_t parked[PARKED_REPORT_SAMPLE]; /* IDs of the first ones */
    uint64_t gone; /* jobs that the broker no longer has, so their ends are unknown */
};

void file_results_init(struct file_results *f, struct cli *cli, bool ids, bool wait,
                       struct progress *progress);
void file_results_fini(struct file_results *f);
/* file_results_add(), file_results_on_end() and file_results_await() take the lock themselves. Call
 * the others with the lock held. */

/* Adds a line that is being sent with these args; NULL when out of memory. */
struct file_results_job *file_results_add(struct file_results *f, uint64_t line, struct slice args);
/* Adds a line without a job. */
void file_results_skip_line(struct file_results *f, uint64_t line);
/* Records the broker's answer for a job; `ack` is NULL if the job was never sent. `job` may be
 * freed by this call. */
void file_results_on_ack(struct file_results_job *job, const struct muster_ack *ack);
/* The callback for a job's end. Its `user` is the struct file_results_job. */
muster_end_fn file_results_on_end;
/* Waits for the ends. Returns 0 or the exit status, as `muster wait` does. */
int file_results_await(struct file_results *f);
/* Prints how the jobs ended: as ", 2 completed, 1 parked" for people, or as further keys of a JSON
 * object. */
void file_results_print_state_counts(const struct file_results *f, FILE *out);

#endif
