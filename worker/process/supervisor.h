/* supervisor.h: the child process that starts commands for the worker, and outlives it just long
 * enough to end them. It is forked before the worker has any thread, leads a session of its own,
 * and is a child subreaper. So whatever a command has started ends with the worker, even if that is
 * killed with SIGKILL. */
#ifndef WORKER_PROCESS_SUPERVISOR_H
#define WORKER_PROCESS_SUPERVISOR_H

#include <stddef.h>
#include <sys/types.h>

#include "worker/process/idle_reapers.h"
#include "worker/process/reaper.h"

struct supervisor {
    int fd; /* to the child; closing it ends everything */
    pid_t pid;
    struct idle_reapers *reapers; /* waiting for their next command */
};

/* Forks it with the worker's commands, which never change. Returns 0, or MUSTER_EIO with errno. */
int supervisor_start(const char *const *commands, size_t count, struct supervisor *ret);
/* Has command `index` started by an idle reaper or a new one, with these standard streams, and a
 * file with the checkpoint if the job has one (launch.h). Any thread. The caller keeps its own
 * ends, and must close these. Returns 0; MUSTER_ECLOSED if the supervisor is gone; MUSTER_EIO. */
int supervisor_spawn(const struct supervisor *s, size_t index, const struct job_env *job,
                     const int *streams, struct reaper_ends *ret);
/* Returns a reaper whose answer said `again`, after everything its command reported has been read.
 * Any thread. */
void supervisor_return(const struct supervisor *s, struct reaper_ends ends);
/* Makes it end everything that is still running, and itself, without waiting. */
void supervisor_end(const struct supervisor *s);
/* Ends everything that is still running, and waits for the child. */
void supervisor_stop(struct supervisor *s);

#endif
