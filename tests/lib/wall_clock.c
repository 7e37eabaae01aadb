/* wall_clock.c: preloaded into a program (LD_PRELOAD), sets its wall clock ahead by the seconds in
 * the file $WALL_CLOCK, an int64_t. The file is mapped, so that all threads see a new value at
 * once, and never a half-written one. */
#include <fcntl.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <sys/time.h>
#include <time.h>
#include <unistd.h>

static const volatile int64_t *ahead;

__attribute__((constructor)) static void map_clock_offset_file(void)
{
    const char *name = getenv("WALL_CLOCK");
    int fd = name ? open(name, O_RDONLY | O_CLOEXEC) : -1;
    if (fd < 0)
        return;
    void *file = mmap(NULL, sizeof *ahead, PROT_READ, MAP_SHARED, fd, 0);
    if (file != MAP_FAILED)
        ahead = file;
    (void)close(fd);
}

int clock_gettime(clockid_t clock, struct timespec *ret)
{
    long error = syscall(SYS_clock_gettime, clock, ret);
    if (clock == CLOCK_REALTIME && ahead)
        ret->tv_sec += *ahead;
    return (int)error;
}

/* Node.js, PostgreSQL and Redis read the time this way. */
int gettimeofday(struct timeval *restrict tv, void *restrict tz)
{
    long error = syscall(SYS_gettimeofday, tv, tz);
    if (ahead)
        tv->tv_sec += *ahead;
    return (int)error;
}
