/* part_args.h: what each part runs. */
#ifndef CLIENT_CLI_UP_PART_ARGS_H
#define CLIENT_CLI_UP_PART_ARGS_H

#include "client/cli/up/up.h"

/* Whether there is anything for the part to do. */
bool part_is_wanted(const struct up *up, enum part_id id);
/* Runs the part in the current process, which is a new child. Most parts replace the process;
 * otherwise the result is the exit status. */
int part_exec(struct up *up, enum part_id id);
/* Like part_exec(), but only checks the part's settings. */
int part_exec_check(struct up *up, enum part_id id);

#endif
