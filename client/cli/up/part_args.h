/* part_args.h: what each part runs. */
#ifndef CLIENT_CLI_UP_PART_ARGS_H
#define CLIENT_CLI_UP_PART_ARGS_H

#include "client/cli/up/up.h"

/* Whether there is anything for the part to do. */
bool part_wanted(const struct up *up, enum part_id id);
/* In a new process: becomes the part. Returns its exit status, if at all. */
int part_become(struct up *up, enum part_id id);

#endif
