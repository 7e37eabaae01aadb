/* read_watch.c: follows the size of a socket's send queue. For a Unix socket, the kernel reports
 * the memory that unread writes occupy, not their bytes, so the size of a write can only be learned
 * by measuring before and after it. Sending jobs to a process that keeps up measures nothing. */
#include "worker/app/read_watch.h"

#include <linux/sockios.h>
#include <sys/ioctl.h>
#include <sys/socket.h>

#include "proto/base/compare.h"

#define UNRESPONSIVE_US (UNRESPONSIVE_S * UINT64_C(1000000))

/* If the kernel does not report the queue, it counts as empty, and no process is unresponsive. */
static void measure(struct read_watch *w, int fd)
{
    int queued = 0;

    (void)ioctl(fd, SIOCOUTQ, &queued);
    if (queued < w->queued)
        w->since_us = 0;
    if (queued <= w->behind_job)
        w->job_in_socket = false;
    w->queued = queued;
}

static void on_job_sent(struct read_watch *w, int fd, size_t sent)
{
    w->unsent -= min_u64(sent, w->unsent);
    w->job_in_socket = true;
    w->behind_job = 0;
    if (w->since_us)
        measure(w, fd);
}

static void on_sent_behind_job(struct read_watch *w, int fd)
{
    int before = w->queued;

    measure(w, fd);
    if (w->queued > before)
        w->behind_job += w->queued - before;
    else
        w->job_in_socket = false; /* the process has read between the two measurements */
}

ssize_t read_watch_send(struct read_watch *w, int fd, const void *data, size_t len)
{
    if (w->since_us || (w->job_in_socket && !w->unsent))
        measure(w, fd);
    ssize_t sent = send(fd, data, len, MSG_DONTWAIT | MSG_NOSIGNAL);
    if (sent <= 0)
        return sent;
    if (w->unsent)
        on_job_sent(w, fd, (size_t)sent);
    else if (w->job_in_socket)
        on_sent_behind_job(w, fd);
    return sent;
}

bool read_watch_check(struct read_watch *w, int fd, uint64_t now_us)
{
    measure(w, fd);
    bool job_waits = w->job_in_socket || (w->unsent && w->queued);
    if (!job_waits) {
        w->since_us = 0;
        return false;
    }
    if (!w->since_us)
        w->since_us = now_us;
    return now_us - w->since_us >= UNRESPONSIVE_US;
}
