/* batch_wait.h: reads a batch, and waits for it with a bar. These functions need cli_open(), and
 * return 0, or the exit status after reporting the error. */
#ifndef CLIENT_CLI_JOBS_BATCH_WAIT_H
#define CLIENT_CLI_JOBS_BATCH_WAIT_H

#include "client/cli/cli.h"

/* The caller owns *ret_batch, which is NULL after an error. */
int batch_read(const struct cli *cli, const char *name, json_t **ret_batch);
/* Waits until no member waits or runs, for at most --timeout. EXIT_JOBS: not all have completed.
 * Prints nothing to standard output. */
int batch_wait(struct cli *cli, const char *name);
/* The same for `muster wait`, which prints the batch. */
int batch_wait_and_print(struct cli *cli, const char *name);

#endif
