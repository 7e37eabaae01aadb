/* rerun_hint.h: the command line once more, for hints that people paste. */
#ifndef CLIENT_CLI_SUBMIT_RERUN_HINT_H
#define CLIENT_CLI_SUBMIT_RERUN_HINT_H

#include "client/cli/cli.h"

#define RERUN_HINT_BYTES 2000

/* Writes "muster ..." as it was typed, with `instead` for `old`, which points into the command
 * line; `instead` is text for a shell. If it is too long, `out` says the same in words. */
void rerun_hint(const struct cli *cli, const char *old, const char *instead,
                char out[RERUN_HINT_BYTES]);

#endif
