/* job_lines.h: the part of `muster dev` that prints a line for each job that ends or fails. */
#ifndef CLIENT_CLI_UP_JOB_LINES_H
#define CLIENT_CLI_UP_JOB_LINES_H

#include "client/cli/cli.h"

#define JOB_LINES_READY "muster jobs: ready\n" /* from then on, no job is missed */

/* Runs until the process is killed, or returns an exit status. `url` is that of web. */
int job_lines_run(struct cli *cli, const char *url);

#endif
