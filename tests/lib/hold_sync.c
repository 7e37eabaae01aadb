/* hold_sync.c: a hanging or slow disk, for a program that it is preloaded into (LD_PRELOAD). Each
 * variable names a file, and some calls wait while that file exists:
 *
 *   HOLD_SYNC_FILE   syncs of data
 *   HOLD_WRITE_FILE  pwrite() and writev(), with which LMDB and PostgreSQL write their pages
 *   HOLD_LOG_FILE    writes to standard error
 *
 * If the file is not empty, a call waits at most one millisecond for each of its bytes. */
#include <errno.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <time.h>
#include <unistd.h>

#define LOOK_MS 10

static void wait_while_held(const char *variable)
{
    const struct timespec look = {.tv_nsec = LOOK_MS * 1000000L};
    const char *name = getenv(variable);
    int saved_errno = errno;
    struct stat file;
    for (off_t waited_ms = 0; name && stat(name, &file) == 0; waited_ms += LOOK_MS) {
        if (file.st_size && waited_ms >= file.st_size)
            break;
        (void)nanosleep(&look, NULL);
    }
    errno = saved_errno;
}

int fdatasync(int fd)
{
    wait_while_held("HOLD_SYNC_FILE");
    return (int)syscall(SYS_fdatasync, fd);
}

ssize_t pwrite(int fd, const void *data, size_t bytes, off_t offset)
{
    wait_while_held("HOLD_WRITE_FILE");
    return syscall(SYS_pwrite64, fd, data, bytes, offset);
}

ssize_t pwrite64(int fd, const void *data, size_t bytes, off64_t offset)
{
    return pwrite(fd, data, bytes, offset);
}

ssize_t writev(int fd, const struct iovec *parts, int count)
{
    wait_while_held("HOLD_WRITE_FILE");
    return syscall(SYS_writev, fd, parts, count);
}

ssize_t write(int fd, const void *data, size_t bytes)
{
    if (fd == STDERR_FILENO)
        wait_while_held("HOLD_LOG_FILE");
    return syscall(SYS_write, fd, data, bytes);
}
