/* program_exec.h: runs another of muster's programs in place of this one. */
#ifndef CLIENT_CLI_PROGRAM_EXEC_H
#define CLIENT_CLI_PROGRAM_EXEC_H

#include "client/cli/cli.h"

/* words[0] is the program's name, and NULL ends the words. Returns only after printing an error,
 * with the exit status. */
int program_exec(const struct cli *cli, char **words);

#endif
