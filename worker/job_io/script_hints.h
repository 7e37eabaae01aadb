/* script_hints.h: explains problems with a handler's file where the shell's own message does not
 * help: people save scripts on Windows, or copy them to machines without the interpreter. */
#ifndef WORKER_JOB_IO_SCRIPT_HINTS_H
#define WORKER_JOB_IO_SCRIPT_HINTS_H

#include <stdbool.h>
#include <stddef.h>

/* Checks the files that a failed command's message and its command line mention. If one has a
 * problem, appends the problem and its remedy to the message. `exec_failed` means that the shell
 * could not execute something. */
void script_hint_append(const char *command, bool exec_failed, char *message, size_t message_size);

#endif
