/* shell_syntax.h: simple checks on the text of a shell command. */
#ifndef WORKER_EXEC_SHELL_SYNTAX_H
#define WORKER_EXEC_SHELL_SYNTAX_H

#include <stdbool.h>

/* Whether the command contains this variable name as a whole word. */
bool shell_mentions_variable(const char *command, const char *name);
/* Whether the command has Bash's `&>` outside quotes, although /bin/sh is not Bash. A POSIX shell
 * reads it as `&` and `>`, and runs the program in the background. */
bool shell_misreads_redirection(const char *command);

#endif
