/* defaults.h: default options as people write them, on the command line or in a file. */
#ifndef CLIENT_CLI_CLUSTER_DEFAULTS_H
#define CLIENT_CLI_CLUSTER_DEFAULTS_H

#include "proto/base/err.h"
#include "proto/wire/msg.h"
#include "proto/wire/option_fields.h"

#define DEFAULTS_WHY_SIZE 700

/* Parses an option's text into the message, which borrows the text. After MUSTER_EINVAL, `why` has
 * the reason. It names the option as --max-attempts if `flags` is set, else as max_attempts. */
int defaults_parse_option(struct msg_defaults_set *to, enum job_option option, const char *text,
                          bool flags, char why[DEFAULTS_WHY_SIZE]) MUSTER_MUSTCHECK;

#endif
