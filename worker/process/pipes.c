/* pipes.c: creates and closes the pipes to commands, estimates how many descriptors they need, and
 * computes timeouts for poll(). */
#include "worker/process/pipes.h"

#include <fcntl.h>
#include <limits.h>
#include <unistd.h>

#define PROCESS_FDS 4u /* a process's three streams, and the socket to its reaper */
#define JOB_FDS     2u

unsigned fds_per_slot(size_t served)
{
    return PROCESS_FDS * (unsigned)(served ? served : 1) + JOB_FDS;
}

bool make_child_pipe(int *ours, int *theirs, bool we_write)
{
    int ends[2];

    if (pipe2(ends, O_CLOEXEC))
        return false;
    *ours = we_write ? ends[1] : ends[0];
    *theirs = we_write ? ends[0] : ends[1];
    fcntl(*ours, F_SETFL, O_NONBLOCK);
    return true;
}

void close_fd(int *fd)
{
    if (*fd >= 0)
        close(*fd);
    *fd = -1;
}

int poll_timeout_ms(uint64_t due_ms, uint64_t now_ms)
{
    uint64_t left = due_ms > now_ms ? due_ms - now_ms : 0;

    if (due_ms == UINT64_MAX)
        return -1;
    return left < INT_MAX ? (int)left : INT_MAX;
}
