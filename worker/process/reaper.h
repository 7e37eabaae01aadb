/* reaper.h: a process that runs commands, one at a time, and is responsible for everything a
 * command starts: a child subreaper between the supervisor and the command. It takes the next one
 * when nothing of the last is left. */
#ifndef WORKER_PROCESS_REAPER_H
#define WORKER_PROCESS_REAPER_H

#include <stdint.h>

#include "worker/process/launch.h"
#include "worker/process/spawn_request.h"

#define REAPER_HEARD  (-1)
#define REAPER_FINISH (-2)
/* Only for --app, at any time: SIGTSTP has reached the reaper or suspended the command. */
#define REAPER_TSTP (-3)

/* How long the processes that an --exec command leaves behind may run after its exit status 0. */
#define REAPER_LEFTOVER_GRACE_MS 2000u

/* Messages on the control socket (SOCK_SEQPACKET). From the worker, while a command is running, an
 * int32_t with the signal to send. SIGKILL ends all processes of the command. REAPER_FINISH sends
 * SIGTERM, and if that ends the command's own process, the others in its group may continue. 0
 * sends nothing, and is answered with REAPER_HEARD when all earlier signals have been sent. End of
 * file: end everything. To the worker, once, when the command has ended and nothing of it is
 * left: */
struct reaper_answer {
    int32_t error;  /* errno if it could not be started, otherwise 0; or REAPER_HEARD or _TSTP */
    int32_t status; /* as from waitpid() */
    int32_t again;  /* it accepts another request (spawn_request.h) on this socket */
    int32_t killed_leftovers; /* it exited with 0, but not all of its processes ended in time */
    int32_t killed_work;      /* at least one of those was not a daemon */
    int32_t got_sigterm;      /* the reaper itself got SIGTERM, so probably every process did */
};

/* Runs one command after the other until the end of file. Call this in a fresh single-threaded
 * child. Does not return. */
_Noreturn void reaper_main(struct launcher *launcher, struct spawn_request *first,
                           const int fds[SPAWN_REQUEST_FDS]);

#endif
