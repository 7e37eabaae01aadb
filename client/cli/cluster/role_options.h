/* role_options.h: options of `keygen` and `web token` about rights. */
#ifndef CLIENT_CLI_CLUSTER_ROLE_OPTIONS_H
#define CLIENT_CLI_CLUSTER_ROLE_OPTIONS_H

#include "client/cli/cli.h"
#include "proto/settings/access_file.h"

/* Returns the index of --role in `count` roles. Returns 0 or the exit status. */
int role_option(const struct cli *cli, const char *command, const char *role,
                const char *const *roles, size_t count, size_t *ret);
/* Reads the comma-separated patterns for names of a `thing`, such as "queue", from --THING; NULL:
 * none. They are borrowed from the text. Returns 0 or the exit status. */
int patterns_option(const struct cli *cli, const char *command, const char *thing, const char *text,
                    struct patterns *ret);

#endif
