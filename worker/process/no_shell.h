/* no_shell.h: commands that need no shell. */
#ifndef WORKER_PROCESS_NO_SHELL_H
#define WORKER_PROCESS_NO_SHELL_H

/* If a shell would only execute the words of `exec PATH WORD...`, returns them, with a final NULL,
 * in one allocation for the caller to free. Otherwise returns NULL. */
char **no_shell_split_simple_exec(const char *command);

#endif
