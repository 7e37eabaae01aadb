/* writable.h: checks that a write to standard output or error will not block. */
#ifndef PROTO_BASE_OS_WRITABLE_H
#define PROTO_BASE_OS_WRITABLE_H

#include <errno.h>
#include <poll.h>
#include <stdbool.h>

/* Whether the descriptor accepts a line now or within `wait_ms`. A pipe that nobody reads and a
 * suspended terminal (Ctrl-S) do not, and write() would block. The descriptor is shared with
 * whoever started us, so it cannot be made non-blocking. */
static inline bool fd_is_writable(int fd, int wait_ms)
{
    struct pollfd out = {.fd = fd, .events = POLLOUT};
    int count;
    do {
        count = poll(&out, 1, wait_ms);
    } while (count < 0 && errno == EINTR);
    return count != 0;
}

#endif
