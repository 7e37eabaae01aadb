/* slow_sync.c: preloaded into a program (LD_PRELOAD), imitates a disk across a network. Each sync
 * takes a millisecond longer, and so does each write with O_DSYNC. */
#include <fcntl.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

static void sleep_one_ms(void)
{
    (void)prctl(PR_SET_TIMERSLACK, 1); /* or the kernel adds 50 microseconds */
    (void)nanosleep(&(struct timespec){.tv_nsec = 1000000}, NULL);
}

// NOLINTBEGIN(readability-inconsistent-declaration-parameter-name): those of the C library
int fsync(int fd)
{
    sleep_one_ms();
    return (int)syscall(SYS_fsync, fd);
}

int fdatasync(int fd)
{
    sleep_one_ms();
    return (int)syscall(SYS_fdatasync, fd);
}

ssize_t pwrite(int fd, const void *data, size_t bytes, off_t offset)
{
    if (fcntl(fd, F_GETFL) & O_DSYNC)
        sleep_one_ms();
    return syscall(SYS_pwrite64, fd, data, bytes, offset);
}
// NOLINTEND(readability-inconsistent-declaration-parameter-name)
