/* job_lines.h: the part of `muster dev` that prints a line when a job ends, fails or is stuck. */
#ifndef CLIENT_CLI_UP_JOB_LINES_H
#define CLIENT_CLI_UP_JOB_LINES_H

#include <stdatomic.h>

#include "client/cli/cli.h"

/* Runs until the process is killed, or returns an exit status. `url` is that of web. While
 * `code_broken` is set, jobs without a handler are not reported. */
int job_lines_run(struct cli *cli, const char *url, const atomic_bool *code_broken);

#endif
