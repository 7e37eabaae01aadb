/* rerun_hint.h: the command line once more, for hints that people paste. */
#ifndef CLIENT_CLI_SUBMIT_RERUN_HINT_H
#define CLIENT_CLI_SUBMIT_RERUN_HINT_H

#include "client/cli/cli.h"

#define RERUN_HINT_BYTES 2000

/* Writes the command line as it was typed, but with `instead` in place of `old`, which must point
 * into the command line. `instead` is not quoted. If the result is too long, `out` describes the
 * command in words. */
void rerun_hint_with_replaced_word(const struct cli *cli, const char *old, const char *instead,
                                   char out[RERUN_HINT_BYTES]);

#endif
