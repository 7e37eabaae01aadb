/* options.h: the command line of muster-worker. */
#ifndef WORKER_OPTIONS_H
#define WORKER_OPTIONS_H

#include "worker/config.h"

/* Reads options, environment, file and defaults, in this order of precedence. Exits with status 2
 * after printing an error, and with 0 after --help and --version. */
void options_read(int argc, char **argv, struct config *ret);

#endif
