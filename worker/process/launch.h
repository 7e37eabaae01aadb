/* launch.h: creates the processes of the worker's commands. */
#ifndef WORKER_PROCESS_LAUNCH_H
#define WORKER_PROCESS_LAUNCH_H

#include <limits.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

#include "worker/process/environment.h"

/* Standard input, output and error, and optionally a file with the checkpoint or a channel. */
enum { LAUNCH_STREAMS = 3, LAUNCH_CHECKPOINT = 3, LAUNCH_CHANNEL = 3, LAUNCH_FDS };

/* How a command is executed. */
struct launch_plan {
    char **words; /* if it needs no shell, otherwise NULL */
    const char *shell;
    char *shell_words[4]; /* name, options, command and NULL */
};

struct launcher {
    struct launch_plan *plans; /* per command */
    size_t count;
    char bash[PATH_MAX];
    int reports; /* the pipe that commands of --exec get as descriptor 3 */
    struct environment environment;
};

/* Prepares everything that is the same for all commands. Returns 0 or MUSTER_ENOMEM. */
int launcher_init(struct launcher *l, const char *const *commands, size_t count);
/* Starts command `index` with these streams, in a process group of its own. All signals must be
 * blocked here and have their default handling; the command gets them unblocked. The previous
 * command must have ended. Returns its process, or -1 with errno. */
pid_t launch_command(struct launcher *l, size_t index, const struct job_env *job,
                     const int *streams);

#endif
