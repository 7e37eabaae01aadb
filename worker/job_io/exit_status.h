/* exit_status.h: how a process ended, from the status of waitpid(). */
#ifndef WORKER_JOB_IO_EXIT_STATUS_H
#define WORKER_JOB_IO_EXIT_STATUS_H

#include <muster/worker.h>
#include <stdbool.h>

#define SIGNAL_NAME_BYTES 32
#define EXIT_TEXT_BYTES   (SIGNAL_NAME_BYTES + 16)
#define SHELL_SIGNAL_BASE 128 /* a shell exits with this plus the signal that ended its child */

bool signal_has_name(int sig);
/* Whether this signal ended the process, or a shell's exit status says that it ended a child. */
bool exit_status_is_from_signal(int status, int sig);
/* Writes a name such as "SIGKILL", or "SIG40" for a signal without one. Returns `out`. */
const char *signal_name(int sig, char out[SIGNAL_NAME_BYTES]);
/* Writes a text for people, such as "ended by SIGKILL" or "exit status 3". Returns `out`. */
const char *exit_status_describe(int status, char out[EXIT_TEXT_BYTES]);
/* Writes the error code of the failure, such as "signal_SIGKILL" or "exit_3". Returns `out`. */
const char *exit_status_format_error_code(int status, char out[EXIT_TEXT_BYTES]);
/* Records the exit status or the signal in the run's attempt. */
void exit_status_store_in_run(muster_run_t *run, int status);

#endif
