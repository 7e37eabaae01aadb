/* sleep_clock.c: preloaded into a program (LD_PRELOAD), makes it seem that the machine was
 * suspended for as many seconds as the file $SLEEP_CLOCK has bytes. */
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

int clock_gettime(clockid_t clock, struct timespec *ret)
{
    struct stat st;
    const char *name = getenv("SLEEP_CLOCK");
    long error = syscall(SYS_clock_gettime, clock, ret);
    if ((clock == CLOCK_BOOTTIME || clock == CLOCK_REALTIME) && name && stat(name, &st) == 0)
        ret->tv_sec += st.st_size;
    return (int)error;
}
