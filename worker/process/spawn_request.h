/* spawn_request.h: a request to start a command: one message (SOCK_SEQPACKET) with descriptors. */
#ifndef WORKER_PROCESS_SPAWN_REQUEST_H
#define WORKER_PROCESS_SPAWN_REQUEST_H

#include <stddef.h>

#include "worker/process/launch.h"

struct spawn_request {
    uint32_t command; /* its index in the worker's list */
    struct job_env job;
};

/* The supervisor gets all of these, and a reaper those for the command. The last one is
 * included only if job.checkpoint_file or job.channel is not empty. */
enum {
    SPAWN_REQUEST_CONTROL,
    SPAWN_REQUEST_SAID, /* descriptor 3 of its commands */
    SPAWN_REQUEST_STREAMS,
    SPAWN_REQUEST_FDS = SPAWN_REQUEST_STREAMS + LAUNCH_FDS
};

/* Returns how many descriptors a command needs. */
static inline size_t spawn_request_streams(const struct job_env *job)
{
    return *job->checkpoint_file || *job->channel ? LAUNCH_FDS : LAUNCH_STREAMS;
}

/* Returns 0; MUSTER_ECLOSED if nobody reads there any more; MUSTER_EIO. */
int spawn_request_send(int socket, uint32_t command, const struct job_env *job, const int *fds,
                       size_t count);
/* Returns 1 with a request and its descriptors, which are fewer than were sent if this process may
 * have no more; 0 at the end of file; -1 for anything else. */
int spawn_request_receive(int socket, struct spawn_request *ret, int fds[SPAWN_REQUEST_FDS],
                          size_t *ret_count);
/* Closes received descriptors. */
void spawn_request_close(const int *fds, size_t count);

#endif
