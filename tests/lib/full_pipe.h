/* full_pipe.h: a pipe that nobody reads. */
#ifndef TESTS_LIB_FULL_PIPE_H
#define TESTS_LIB_FULL_PIPE_H

#include <fcntl.h>
#include <stdbool.h>
#include <unistd.h>

/* Creates a pipe and fills it, so that write() to fds[1] blocks. Returns false after an error. */
static inline bool open_full_pipe(int fds[2])
{
    char zeros[4096] = "";

    if (pipe2(fds, O_CLOEXEC | O_NONBLOCK))
        return false;
    while (write(fds[1], zeros, sizeof zeros) > 0)
        continue;
    return fcntl(fds[1], F_SETFL, 0) == 0;
}

#endif
