/* retype.h: the command line once more, for hints that people paste. */
#ifndef CLIENT_CLI_SUBMIT_RETYPE_H
#define CLIENT_CLI_SUBMIT_RETYPE_H

#include "client/cli/cli.h"

#define RETYPE_BYTES 2000

/* Writes "muster ..." as it was typed, with `instead` for `old`, which points into the command
 * line; `instead` is text for a shell. `first` (may be NULL) follows the name of the command. If it
 * is too long, `out` says the same in words. */
void cli_retype(const struct cli *cli, const char *old, const char *instead, const char *first,
                char out[RETYPE_BYTES]);

#endif
