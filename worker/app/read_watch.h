/* read_watch.h: notices that a process has become unresponsive, which means that a job waits in its
 * channel and the process reads nothing. Other unread lines do not count, since a process that is
 * busy with one long job need not read them. Times are monotonic microseconds. */
#ifndef WORKER_APP_READ_WATCH_H
#define WORKER_APP_READ_WATCH_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

#define UNRESPONSIVE_S 30u

/* A zeroed watch is ready for use. */
struct read_watch {
    size_t unsent;      /* bytes that remain to be sent, up to the end of the last job */
    bool job_in_socket; /* a job was sent, and is not known to have been read */
    int queued;         /* the size of the socket's queue when it was last measured */
    int behind_job;     /* how much of that was added after the last job */
    uint64_t since_us;  /* a job has waited since then, and nothing was read; 0: none waits */
};

/* A job ends after the next `unsent` bytes that are sent. */
static inline void read_watch_on_job(struct read_watch *w, size_t unsent)
{
    w->unsent = unsent;
}

/* Like send(), without blocking. Everything on the socket must be sent through this function. */
ssize_t read_watch_send(struct read_watch *w, int fd, const void *data, size_t len);
/* Returns whether the process has become unresponsive. Call this regularly: UNRESPONSIVE_S count
 * from the first call that finds a job unread. */
bool read_watch_check(struct read_watch *w, int fd, uint64_t now_us);

#endif
