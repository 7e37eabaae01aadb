/* tree.h: ends everything that a process has started. Works for a child subreaper: whatever its
 * children leave behind becomes its own child, no matter to which session or group it has moved. */
#ifndef WORKER_PROCESS_TREE_H
#define WORKER_PROCESS_TREE_H

#include <stdbool.h>
#include <stddef.h>
#include <sys/types.h>

/* Processes to leave alone. */
struct tree_keep {
    const pid_t *pids;
    size_t count;
};

/* Sends SIGKILL to all children of this process, except those to keep. Returns how many were
 * signalled, without those that we may not signal (such as set-user-ID programs). */
size_t tree_kill_children(const struct tree_keep *keep);
/* Whether a child is still in our session. A daemon starts its own, whereas a program such as
 * `timeout` only leaves the process group. */
bool tree_has_child_in_session(void);
/* Kills and reaps children until there are none (returns true), or none that we may kill. Only for
 * single-threaded processes. */
bool tree_end(void);
/* Whether the process was started by `ancestor`, or by one of its descendants. */
bool tree_contains(pid_t ancestor, pid_t pid);
/* Sends SIGCONT to `ancestor` and all its descendants. */
void tree_resume(pid_t ancestor);

#endif
