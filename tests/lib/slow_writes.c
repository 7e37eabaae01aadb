/* slow_writes.c: preloaded into a program (LD_PRELOAD), imitates a disk with 3,000 IOPS. Each write
 * is one operation, and the next fdatasync takes the time for it.
 *
 *   SLOW_WRITES_LOG  an existing file that gets a line with the microseconds of each such sync */
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <time.h>
#include <unistd.h>

#define OPERATION_US 333

static _Thread_local unsigned operations;
static int log_fd = -1;

__attribute__((constructor)) static void open_log(void)
{
    const char *log = getenv("SLOW_WRITES_LOG");
    if (log)
        log_fd = open(log, O_WRONLY | O_APPEND | O_CLOEXEC);
}

// NOLINTBEGIN(readability-inconsistent-declaration-parameter-name): those of the C library
ssize_t pwrite(int fd, const void *data, size_t bytes, off_t offset)
{
    operations++;
    return syscall(SYS_pwrite64, fd, data, bytes, offset);
}

ssize_t pwrite64(int fd, const void *data, size_t bytes, off64_t offset)
{
    return pwrite(fd, data, bytes, offset);
}

ssize_t writev(int fd, const struct iovec *parts, int count)
{
    operations++;
    return syscall(SYS_writev, fd, parts, count);
}

int fdatasync(int fd)
{
    unsigned us = operations * OPERATION_US;
    struct timespec wait = {.tv_sec = us / 1000000, .tv_nsec = us % 1000000 * 1000L};
    (void)fd;
    operations = 0;
    (void)nanosleep(&wait, NULL);
    (void)dprintf(log_fd, "%u\n", us);
    return 0;
}
// NOLINTEND(readability-inconsistent-declaration-parameter-name)
