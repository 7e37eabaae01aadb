/* spawn_request.h: a request to start a command: one message (SOCK_SEQPACKET) with descriptors. */
#ifndef WORKER_PROCESS_SPAWN_REQUEST_H
#define WORKER_PROCESS_SPAWN_REQUEST_H

#include <stddef.h>

#include "worker/process/launch.h"

struct spawn_request {
    uint32_t command; /* the index in the worker's list of commands */
    struct job_env job;
};

/* The order of the descriptors in a request. The supervisor gets all of them, and a reaper only the
 * streams. The last stream is included only if job.checkpoint_file or job.channel is set. */
enum {
    SPAWN_REQUEST_CONTROL,
    SPAWN_REQUEST_REPORTS, /* descriptor 3 of the reaper's commands */
    SPAWN_REQUEST_STREAMS,
    SPAWN_REQUEST_FDS = SPAWN_REQUEST_STREAMS + LAUNCH_FDS
};

/* Returns how many descriptors a command needs. */
static inline size_t spawn_request_stream_count(const struct job_env *job)
{
    return *job->checkpoint_file || *job->channel ? LAUNCH_FDS : LAUNCH_STREAMS;
}

/* Returns 0, MUSTER_ECLOSED if the receiver has closed the socket, or MUSTER_EIO. */
int spawn_request_send(int socket, uint32_t command, const struct job_env *job, const int *fds,
                       size_t count);
/* Returns 1 for a request, 0 at the end of file, or -1 if nothing valid has arrived. A request has
 * fewer descriptors than were sent if this process has reached its limit of open files. */
int spawn_request_receive(int socket, struct spawn_request *ret, int fds[SPAWN_REQUEST_FDS],
                          size_t *ret_count);
/* Closes received descriptors. */
void spawn_request_close_fds(const int *fds, size_t count);

#endif
