/* defaults.h: default options as people write them, on the command line or in a file. */
#ifndef CLIENT_CLI_CLUSTER_DEFAULTS_H
#define CLIENT_CLI_CLUSTER_DEFAULTS_H

#include "proto/base/err.h"
#include "proto/wire/msg.h"
#include "proto/wire/option_fields.h"

#define DEFAULTS_WHY_SIZE 700

/* Reads an option's text into the message, which borrows it. On MUSTER_EINVAL, `why` has the error,
 * and calls the option --max-attempts (`flags`) or max_attempts. */
int defaults_read(struct msg_defaults_set *to, enum job_option option, const char *text, bool flags,
                  char why[DEFAULTS_WHY_SIZE]) MUSTER_MUSTCHECK;

#endif
