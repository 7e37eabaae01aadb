/* pipes.c: counting, creating and closing pipes, and waiting. */
#include "worker/process/pipes.h"

#include <fcntl.h>
#include <limits.h>
#include <unistd.h>

#define PROCESS_FDS 4u /* its three streams, and its reaper */
#define JOB_FDS     2u

unsigned slot_fds(size_t served)
{
    return PROCESS_FDS * (unsigned)(served ? served : 1) + JOB_FDS;
}

bool make_pipe(int *ours, int *theirs, bool we_write)
{
    int ends[2];

    if (pipe2(ends, O_CLOEXEC))
        return false;
    *ours = ends[we_write];
    *theirs = ends[!we_write];
    fcntl(*ours, F_SETFL, O_NONBLOCK);
    return true;
}

void close_fd(int *fd)
{
    if (*fd >= 0)
        close(*fd);
    *fd = -1;
}

int wait_ms(uint64_t due_ms, uint64_t now_ms)
{
    uint64_t left = due_ms > now_ms ? due_ms - now_ms : 0;

    if (due_ms == UINT64_MAX)
        return -1;
    return left < INT_MAX ? (int)left : INT_MAX;
}
