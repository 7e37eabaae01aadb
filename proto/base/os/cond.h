/* cond.h: waiting for a condition until a time of the monotonic clock. */
#ifndef PROTO_BASE_OS_COND_H
#define PROTO_BASE_OS_COND_H

#include <errno.h>
#include <pthread.h>
#include <stdbool.h>
#include <stdint.h>

static inline void cond_init_monotonic(pthread_cond_t *c)
{
    pthread_condattr_t attributes;
    (void)pthread_condattr_init(&attributes);
    (void)pthread_condattr_setclock(&attributes, CLOCK_MONOTONIC);
    (void)pthread_cond_init(c, &attributes);
    (void)pthread_condattr_destroy(&attributes);
}

/* Waits for the condition until `until_ms`, a time of clock_ms(); UINT64_MAX means no limit.
 * Returns false if the time is up. It may wake up for no reason, like pthread_cond_wait(). */
static inline bool cond_wait_until(pthread_cond_t *c, pthread_mutex_t *lock, uint64_t until_ms)
{
    if (until_ms == UINT64_MAX)
        return pthread_cond_wait(c, lock) == 0;
    const struct timespec until = {.tv_sec = (time_t)(until_ms / 1000),
                                   .tv_nsec = (long)(until_ms % 1000) * 1000000};
    return pthread_cond_timedwait(c, lock, &until) != ETIMEDOUT;
}

#endif
