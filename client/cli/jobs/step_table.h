/* step_table.h: prints the steps of a job for people. */
#ifndef CLIENT_CLI_JOBS_STEP_TABLE_H
#define CLIENT_CLI_JOBS_STEP_TABLE_H

#include "client/cli/cli.h"

/* Prints an empty line and the table of a job's steps; nothing if there are none. */
void step_table_print(const struct cli *cli, struct slice job);

#endif
