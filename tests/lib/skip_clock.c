/* skip_clock.c: preloaded into a program (LD_PRELOAD), sets its monotonic clock ahead by as many
 * seconds as the file $SKIP_CLOCK has bytes. */
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

// NOLINTNEXTLINE(readability-inconsistent-declaration-parameter-name): those of the C library
int clock_gettime(clockid_t clock, struct timespec *ret)
{
    struct stat st;
    const char *name = getenv("SKIP_CLOCK");
    long error = syscall(SYS_clock_gettime, clock, ret);
    if (clock == CLOCK_MONOTONIC && name && stat(name, &st) == 0)
        ret->tv_sec += st.st_size;
    return (int)error;
}
