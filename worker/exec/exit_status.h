/* exit_status.h: how a process ended, from the status of waitpid(). */
#ifndef WORKER_EXEC_EXIT_STATUS_H
#define WORKER_EXEC_EXIT_STATUS_H

#include <muster/worker.h>
#include <stdbool.h>

#define SIGNAL_NAME_BYTES 32
#define EXIT_TEXT_BYTES   (SIGNAL_NAME_BYTES + 16)

bool signal_has_name(int sig);
/* "SIGKILL", or "SIG40". Returns `out`, like the next two functions. */
const char *signal_name(int sig, char out[SIGNAL_NAME_BYTES]);
/* For people: "ended by SIGKILL", "exit status 3". */
const char *exit_status_words(int status, char out[EXIT_TEXT_BYTES]);
/* The code of a failure: "signal_SIGKILL", "exit_3". */
const char *exit_status_code(int status, char out[EXIT_TEXT_BYTES]);
/* Records it with the attempt. */
void exit_status_note(muster_run_t *run, int status);

#endif
