/* role_options.h: parses the options with which `keygen` and `web token` grant rights. */
#ifndef CLIENT_CLI_CLUSTER_ROLE_OPTIONS_H
#define CLIENT_CLI_CLUSTER_ROLE_OPTIONS_H

#include "client/cli/cli.h"
#include "proto/settings/access_file.h"

/* Sets *ret to the index of the value of --role among the `count` roles. Returns 0 or the exit
 * status. */
int role_option_parse(const struct cli *cli, const char *command, const char *role,
                      const char *const *roles, size_t count, size_t *ret);
/* Parses the comma-separated patterns of the option --THING, such as --queue. A NULL text gives no
 * patterns. The patterns borrow from the text. Returns 0 or the exit status. */
int patterns_option_parse(const struct cli *cli, const char *command, const char *thing,
                          const char *text, struct patterns *ret);

#endif
