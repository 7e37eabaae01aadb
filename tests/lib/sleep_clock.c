/* sleep_clock.c: preloaded into a program (LD_PRELOAD), makes it seem that the machine was
 * suspended for as many seconds as the file $SLEEP_CLOCK has bytes. The file $SKIP_CLOCK likewise
 * advances the monotonic clock, which a suspend does not. */
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

static time_t seconds_in(const char *variable)
{
    struct stat st;
    const char *name = getenv(variable);
    return name && stat(name, &st) == 0 ? st.st_size : 0;
}

int clock_gettime(clockid_t clock, struct timespec *ret)
{
    long error = syscall(SYS_clock_gettime, clock, ret);
    if (clock == CLOCK_BOOTTIME || clock == CLOCK_REALTIME)
        ret->tv_sec += seconds_in("SLEEP_CLOCK");
    else if (clock == CLOCK_MONOTONIC)
        ret->tv_sec += seconds_in("SKIP_CLOCK");
    return (int)error;
}
