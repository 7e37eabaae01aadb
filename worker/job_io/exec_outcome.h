/* exec_outcome.h: sets the outcome of a job from the way its command ended, according to the table
 * in docs/reference/exec.md. */
#ifndef WORKER_JOB_IO_EXEC_OUTCOME_H
#define WORKER_JOB_IO_EXEC_OUTCOME_H

#include <muster/worker.h>

#include "worker/job_io/command.h"
#include "worker/job_io/exec_output.h"
#include "worker/lib/handler/run.h"

#define KILLED_LEFTOVERS                                                                           \
    "the command exited with status 0 but left processes running, which were killed"

/* Whether this is the wait status of a shell that could not execute a program. */
bool exec_not_executable(int status);
/* Whether this errno says that the machine has no process or descriptor left. */
bool exec_is_shortage(int system_error);

/* Logs why the result is not exactly what was written; does nothing if `why` is empty. */
void exec_tell_near(const muster_run_t *run, const struct command *command, const char *why);
/* Sets the outcome for how the command ended, with the result, log and message from its output.
 * The reason for which it was asked to stop matters, too. `snooze` counts if the status is 75. */
void exec_outcome(muster_run_t *run, struct command *command, const struct reaper_answer *end,
                  struct snooze snooze, const struct exec_output *output);
/* Fails the attempt for a reason other than the command's exit status, and logs its output. */
void exec_outcome_failed(muster_run_t *run, const struct exec_output *output, const char *code,
                         const char *message);
/* Gives the job back to the broker if processes or descriptors have run out while other jobs are
 * running: those will free some, so it is not a failure. Returns true if the job was given back. */
bool exec_outcome_if_put_off(muster_run_t *run, struct command *command, int system_error);
/* No process could be created; the reason is this errno. The job is put off, or else fails. */
void exec_outcome_unstarted(muster_run_t *run, struct command *command, int system_error);
/* If the job was asked to stop, sets the outcome for that reason, and returns true. Not for one
 * that ended in a way that counts anyway. `words` say what it did last; after a timeout they follow
 * `label`, and may be empty. */
bool exec_outcome_if_stopped(muster_run_t *run, enum job_stop stop, const char *label,
                             const char *words);
/* A host that shuts down sends SIGTERM to every process, in any order. If the command has ended
 * after a SIGTERM and the worker is signalled too, marks the job as stopped by a drain, so that it
 * loses no attempt. May wait a second for the worker's signal. Call this before setting the
 * outcome. */
void exec_stop_if_host_shuts_down(muster_run_t *run, const struct command *command,
                                  const struct reaper_answer *end);

#endif
