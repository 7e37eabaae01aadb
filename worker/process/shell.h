/* shell.h: which shell runs a command, and how a shell finds programs. */
#ifndef WORKER_PROCESS_SHELL_H
#define WORKER_PROCESS_SHELL_H

#include <limits.h>
#include <stdbool.h>

/* Whether a script or a command begins with #!. */
bool shell_has_shebang(const char *text);
/* Whether the command has this symbol outside quotes. In several lines, it counts anywhere, since a
 * comment or a here-document may have a lone apostrophe. */
bool shell_has_operator(const char *command, const char *symbol);
/* Whether the command begins with a #! line for Bash, or has `&>`. A POSIX shell reads that as `&`
 * and `>`, runs the program in the background, and reports success. */
bool shell_needs_bash(const char *command);
/* Whether the command has more than one line. A line that ends in a backslash continues. */
bool shell_has_several_lines(const char *command);
/* Whether the path leads to a file that we may execute. */
bool shell_can_execute(const char *path);
/* Searches PATH for a program whose name has no slash. */
bool shell_find_in_path(const char *name, char ret[PATH_MAX]);

#endif
