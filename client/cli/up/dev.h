/* dev.h: what `muster dev` does when files are saved. */
#ifndef CLIENT_CLI_UP_DEV_H
#define CLIENT_CLI_UP_DEV_H

#include "client/cli/up/up.h"

/* Reads muster.yaml for the first time, and begins to watch it. After an error, dev waits for a
 * correction. */
void dev_read_and_watch_config(struct up *up);
/* Prints the variables that the application needs, if it needs a token. */
void dev_print_env_variables(const struct up *up);
/* Checks for changed files, and reacts to them. Returns the clock_ms() by which to call it
 * again. */
uint64_t dev_poll_changes(struct up *up);

#endif
