/* system.c: replaces the system calls that would make a run unrepeatable, block, or reach outside
 * the program. */
#include "tests/sim/system.h"

#include <errno.h>
#include <limits.h>
#include <poll.h>
#include <stdio.h>
#include <unistd.h>

#include "client/lib/client.h"
#include "tests/sim/world.h"

#define NO_FILE INT_MAX

struct client *system_new_client;
void (*system_wait)(uint64_t ms);

/* ---- time, chance and identity ---- */

int INSTEAD_OF(clock_gettime)(clockid_t clock, struct timespec *ret)
{
    const struct process *p = world.running;
    uint64_t ms = clock == CLOCK_REALTIME ? process_wall_ms(p) : process_now_ms(p);
    ms += clock == CLOCK_BOOTTIME ? p->clocks.slept_ms : 0;
    *ret = (struct timespec){.tv_sec = (time_t)(ms / 1000), .tv_nsec = (long)(ms % 1000) * 1000000};
    return 0;
}

ssize_t INSTEAD_OF(getrandom)(void *ret, size_t bytes, unsigned flags)
{
    (void)flags;
    for (size_t i = 0; i < bytes; i++)
        ((uint8_t *)ret)[i] = (uint8_t)random_below(256);
    return (ssize_t)bytes;
}

pid_t INSTEAD_OF(getpid)(void)
{
    return world.running ? (pid_t)world.running->number : 1; /* gcov calls getpid() at exit */
}

int INSTEAD_OF(gethostname)(char *ret, size_t size)
{
    snprintf(ret, size, "%s", world.running->name);
    return 0;
}

/* ---- the client library's thread, whose work library.c does ---- */

int INSTEAD_OF(pthread_create)(pthread_t *ret, const pthread_attr_t *attributes,
                               void *(*run)(void *), void *client)
{
    (void)attributes;
    (void)run;
    system_new_client = client;
    *ret = (pthread_t)(uintptr_t)client;
    return 0;
}

int INSTEAD_OF(pthread_join)(pthread_t thread, void **ret)
{
    (void)ret;
    if (client_io_turn((struct client *)(uintptr_t)thread))
        fail_seed("simulator", "the thread of a destroyed client goes on");
    return 0;
}

int INSTEAD_OF(pthread_cond_timedwait)(pthread_cond_t *condition, pthread_mutex_t *lock,
                                       const struct timespec *until)
{
    (void)condition;
    (void)lock;
    (void)until;
    return ETIMEDOUT;
}

/* ---- descriptors that only serve to wake a thread ---- */

int INSTEAD_OF(poll)(struct pollfd *fds, nfds_t count, int timeout_ms)
{
    (void)fds;
    (void)count;
    system_wait((uint64_t)timeout_ms);
    return 0;
}

int INSTEAD_OF(eventfd)(unsigned value, int flags)
{
    (void)value;
    (void)flags;
    return NO_FILE;
}

ssize_t REAL(read)(int fd, void *ret, size_t bytes);
ssize_t INSTEAD_OF(read)(int fd, void *ret, size_t bytes)
{
    return fd == NO_FILE || fd < 0 ? -1 : REAL(read)(fd, ret, bytes);
}

ssize_t REAL(write)(int fd, const void *data, size_t bytes);
ssize_t INSTEAD_OF(write)(int fd, const void *data, size_t bytes)
{
    return fd == NO_FILE ? (ssize_t)bytes : REAL(write)(fd, data, bytes);
}

/* ---- stubs for what is not simulated ---- */

void *INSTEAD_OF(transport_context)(void)
{
    return &world;
}

int INSTEAD_OF(zmq_ctx_term)(void *context)
{
    (void)context;
    return 0;
}

uint64_t INSTEAD_OF(resources_memory)(void)
{
    return 0;
}

void INSTEAD_OF(probe_record_heartbeat)(void)
{
}

const char *INSTEAD_OF(feed_endpoint)(void)
{
    return "";
}

uint32_t INSTEAD_OF(feed_watched)(void)
{
    return 0;
}

void INSTEAD_OF(feed_flush)(void)
{
}

uint64_t INSTEAD_OF(feed_turn)(void)
{
    return 0;
}
