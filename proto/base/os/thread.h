/* thread.h: starting threads, and waking one that polls an eventfd. */
#ifndef PROTO_BASE_OS_THREAD_H
#define PROTO_BASE_OS_THREAD_H

#include <pthread.h>
#include <signal.h>
#include <stdbool.h>
#include <stdint.h>
#include <unistd.h>

/* Like pthread_create(), but all signals are blocked in the new thread, so that they reach the
 * threads that expect them. */
static inline int thread_start(pthread_t *ret, const pthread_attr_t *attributes,
                               void *(*run)(void *), void *arg)
{
    sigset_t all, before;
    (void)sigfillset(&all);
    (void)pthread_sigmask(SIG_SETMASK, &all, &before);
    int error = pthread_create(ret, attributes, run, arg);
    (void)pthread_sigmask(SIG_SETMASK, &before, NULL);
    return error;
}

/* Makes the eventfd readable. This is safe in a signal handler. Returns false if its counter is
 * full, in which case it is readable already. */
static inline bool thread_wake(int fd)
{
    return write(fd, &(uint64_t){1}, sizeof(uint64_t)) > 0;
}

/* Makes the eventfd unreadable again. Returns false if it was not readable. */
static inline bool thread_clear_wakeup(int fd)
{
    return read(fd, &(uint64_t){0}, sizeof(uint64_t)) > 0;
}

#endif
