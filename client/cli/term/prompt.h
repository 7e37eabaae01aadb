/* prompt.h: asks a person to confirm a command, without ever holding up a script. */
#ifndef CLIENT_CLI_TERM_PROMPT_H
#define CLIENT_CLI_TERM_PROMPT_H

#include "client/cli/cli.h"

/* Whether a person has typed this command at a shell's prompt. False if in doubt. */
bool prompt_is_command_typed(const struct cli *cli);
/* Prints the question and " [y/N] " to standard error, and returns whether the answer is yes. It
 * waits for a minute at most, or until --timeout. */
bool prompt_confirm(const struct cli *cli, const char *question);

#endif
