/* slow_sync.c: preloaded into a program (LD_PRELOAD), imitates a disk across a network. A write
 * with O_DSYNC counts as a sync.
 *
 *   SLOW_SYNC_US   each sync lasts at least this many microseconds (1000)
 *   SLOW_SYNC_LOG  an existing file that gets a line with the microseconds of each sync */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

#define US_PER_S 1000000

static long sync_us = 1000;
static int log_fd = -1;

__attribute__((constructor)) static void read_settings(void)
{
    const char *duration = getenv("SLOW_SYNC_US");
    const char *log = getenv("SLOW_SYNC_LOG");

    if (duration)
        sync_us = strtol(duration, NULL, 10);
    if (log)
        log_fd = open(log, O_WRONLY | O_APPEND | O_CLOEXEC);
}

static long now_us(void)
{
    struct timespec now;

    (void)clock_gettime(CLOCK_MONOTONIC, &now);
    return now.tv_sec * US_PER_S + now.tv_nsec / 1000;
}

/* Sleeps for the rest of a sync's time, and passes on its result. */
static long finish_sync(long began_us, long result)
{
    long end_us = began_us + sync_us;
    struct timespec end = {.tv_sec = end_us / US_PER_S, .tv_nsec = end_us % US_PER_S * 1000};
    int saved_errno = errno;

    (void)prctl(PR_SET_TIMERSLACK, 1); /* or the kernel adds 50 microseconds */
    while (clock_nanosleep(CLOCK_MONOTONIC, TIMER_ABSTIME, &end, NULL) == EINTR)
        continue;
    if (log_fd >= 0)
        (void)dprintf(log_fd, "%ld\n", now_us() - began_us);
    errno = saved_errno;
    return result;
}

// NOLINTBEGIN(readability-inconsistent-declaration-parameter-name): those of the C library
int fsync(int fd)
{
    long began_us = now_us();
    return (int)finish_sync(began_us, syscall(SYS_fsync, fd));
}

int fdatasync(int fd)
{
    long began_us = now_us();
    return (int)finish_sync(began_us, syscall(SYS_fdatasync, fd));
}

ssize_t pwrite(int fd, const void *data, size_t bytes, off_t offset)
{
    long began_us = now_us();
    long result = syscall(SYS_pwrite64, fd, data, bytes, offset);
    return fcntl(fd, F_GETFL) & O_DSYNC ? finish_sync(began_us, result) : result;
}

ssize_t pwrite64(int fd, const void *data, size_t bytes, off64_t offset)
{
    return pwrite(fd, data, bytes, offset);
}
// NOLINTEND(readability-inconsistent-declaration-parameter-name)
