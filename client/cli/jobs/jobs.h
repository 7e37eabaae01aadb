/* jobs.h: prints jobs for people or programs. */
#ifndef CLIENT_CLI_JOBS_JOBS_H
#define CLIENT_CLI_JOBS_JOBS_H

#include <jansson.h>

#include "client/cli/cli.h"
#include "client/cli/jobs/job_table.h"
#include "client/lib/question.h"
#include "client/lib/reply_fields.h"

#define JOBS_ANY_STATE (~0u)
#define JOBS_OPEN      (1u << JOB_SCHEDULED | 1u << JOB_READY | 1u << JOB_RUNNING)

/* Prints jobs page by page, as a table or a JSON array. */
struct jobs_out {
    const struct cli *cli;
    bool brief; /* people get "ID state" for each job instead of the table */
    bool sum;   /* with brief: prints nothing and only counts them in `summed` */
    size_t summed;
    const char *says;  /* with brief: this text instead of the state, or NULL */
    bool retried;      /* after an order to retry, do not repeat earlier errors */
    const char *idle;  /* for an order: "nothing to retry", if a job is not in the right state */
    bool strict;       /* this also applies to jobs that the order did not change */
    bool read_only;    /* the request is not an order, so jobs_each() may repeat it */
    bool shows_worker; /* the table has the worker of each job's last attempt */
    struct slice searched; /* the table shows the args around this word */
    unsigned wanted;       /* states (1 << enum job_state) that are not errors after the command */
    size_t count;          /* printed jobs */
    bool unhappy;          /* some job is parked, cancelled or expired */
    int status;            /* for the first job that was missing or in another state */
    json_t *page;          /* for people: not printed yet */
    uint64_t flushed_ms;
    struct job_table table;
};

void jobs_begin(struct jobs_out *out, const struct cli *cli, bool brief, unsigned wanted);
/* One job. */
void jobs_take(struct jobs_out *out, struct slice entry);
/* Explains an error for a job. */
const char *jobs_error_text(int error);
/* Reports an ID without a job. */
void jobs_miss(struct jobs_out *out, uint64_t id, int error);
/* Reports a job to which the command does not apply because of its state. People get nothing else
 * about it. */
void jobs_refuse(struct jobs_out *out, struct slice entry);
/* Prints the page for people. */
void jobs_flush(struct jobs_out *out);
/* Prints the jobs in a reply. `ids` (may be NULL) are those requested, to name missing ones.
 * Returns 0, or the exit status if the body is not valid. */
int jobs_add(struct jobs_out *out, const muster_reply_t *reply, const uint64_t *ids, size_t count);
/* Returns the exit status: that for missing jobs and those in another state, otherwise 0. */
int jobs_end(struct jobs_out *out);

/* Sends a request whose jobs go to a struct jobs_out, and fetches only the values that it prints.
 */
int jobs_request(const struct cli *cli, struct ask a, uint64_t timeout_ms,
                 muster_reply_t **ret_reply);

/* Returns how many of these IDs the next order may have, so that its answer is not too large. The
 * broker would refuse only the answer, after carrying out the order. */
size_t jobs_order_size(const struct cli *cli, const uint64_t *ids, size_t count);

/* Calls `ask` for as many IDs at a time as fit into an answer, and prints the jobs. */
typedef int jobs_ask_fn(void *user, const uint64_t *ids, size_t count, uint64_t timeout_ms,
                        muster_reply_t **ret_reply);
int jobs_each(struct jobs_out *out, jobs_ask_fn *ask, void *user, const uint64_t *ids, size_t count,
              uint64_t timeout_ms);

/* Whether this is the reason of a job that waits for a limit, hold, group or batch, or because the
 * free workers are set aside. */
bool job_is_held_back(struct slice reason);
/* The same for a sleep, wait or call among its steps. */
bool job_waits_for_step(struct slice reason);

/* Prints a job with all details, for people. Returns false if it cannot be read. */
bool jobs_print_one(const struct cli *cli, struct slice entry);

#endif
