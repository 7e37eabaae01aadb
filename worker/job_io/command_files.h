/* command_files.h: what the files that a command names reveal about it. They are read for each job,
 * since scripts change while the worker runs. `kind` is the job's kind. */
#ifndef WORKER_JOB_IO_COMMAND_FILES_H
#define WORKER_JOB_IO_COMMAND_FILES_H

#include <stdbool.h>

#include "proto/base/slice.h"

/* Whether a command or script contains the word MUSTER_ARG. */
bool command_text_mentions_arg(const char *text);
/* Whether a script that the command names does. */
bool command_script_mentions_arg(const char *command, struct slice kind);
/* Whether the command's first program, or the interpreter in its #! line, is missing or not
 * executable, so that nothing has run. Returns false if that is uncertain, because true lets the
 * job run again without using an attempt. */
bool command_first_program_is_missing(const char *command, struct slice kind);

#endif
