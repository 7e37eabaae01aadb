/* project.h: keeps a second project out of the default data directory, which is the same wherever
 * `muster up` starts. It would run the first project's jobs with its own handlers. */
#ifndef CLIENT_CLI_UP_PROJECT_H
#define CLIENT_CLI_UP_PROJECT_H

#include "client/cli/up/up.h"

/* These return 0, or the exit status after printing the error. */

/* Refuses a data directory that remembers another directory than the current one. */
int project_check(const struct cli *cli, const char *data);
/* Stores the current directory in the data directory, unless that already remembers one. */
int project_remember(const struct cli *cli, const char *data);

#endif
