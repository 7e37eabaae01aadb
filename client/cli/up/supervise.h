/* supervise.h: the loop of `muster up`. */
#ifndef CLIENT_CLI_UP_SUPERVISE_H
#define CLIENT_CLI_UP_SUPERVISE_H

#include "client/cli/up/up.h"

/* Runs the parts until a signal says stop, or one cannot start. Returns the exit status. */
int supervise_parts(struct up *up);

#endif
