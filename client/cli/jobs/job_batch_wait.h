/* job_batch_wait.h: reads a batch and its results, and waits for it with a bar. These functions
 * need cli_open(), and return 0, or the exit status after reporting the error. */
#ifndef CLIENT_CLI_JOBS_JOB_BATCH_WAIT_H
#define CLIENT_CLI_JOBS_JOB_BATCH_WAIT_H

#include "client/cli/cli.h"

/* The caller owns *ret_batch, which is NULL after an error. */
int job_batch_fetch(const struct cli *cli, const char *name, json_t **ret_batch);
/* Calls `on_result` with each result of the batch, a map {id, queue, result}, by rising ID.
 * `on_result` returns 0, or an exit status that ends the reading. */
typedef int job_batch_result_fn(void *user, struct slice entry);
int job_batch_fetch_results(const struct cli *cli, const char *name, job_batch_result_fn *on_result,
                            void *user);
/* Waits until no member waits or runs, for at most --timeout. Returns EXIT_JOBS if not all have
 * completed. With `print`, it then prints the batch to standard output. */
int job_batch_wait(struct cli *cli, const char *name, bool print);

#define HOW_TO_CANCEL "\nmuster: to cancel it, run: muster cancel --batch %s"
/* Makes Ctrl-C say how to keep waiting for the batch and its --then job (0: none), and how to
 * cancel the batch. */
void job_batch_set_interrupt_message(const char *name, uint64_t then_id);

#endif
