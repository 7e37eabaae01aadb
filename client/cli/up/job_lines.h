/* job_lines.h: the part that prints a line when jobs have no worker and, in `muster dev`, when one
 * ends or fails. */
#ifndef CLIENT_CLI_UP_JOB_LINES_H
#define CLIENT_CLI_UP_JOB_LINES_H

#include <stdatomic.h>

#include "client/cli/cli.h"

#define JOB_LINES_READY "muster jobs: ready\n" /* from then on, no job is missed */

/* Runs until the process is killed, or returns an exit status. `url` is that of web. While
 * `code_broken` is set, jobs without a handler are not reported. */
int job_lines_run(struct cli *cli, const char *url, const atomic_bool *code_broken);

/* The same for `muster up`, which only logs jobs that have no worker. `expects_worker`: see struct
 * waiting_jobs. */
int job_lines_run_quiet(struct cli *cli, bool expects_worker);

#endif
