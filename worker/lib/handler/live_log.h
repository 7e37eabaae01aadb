/* live_log.h: the log of a running job, which the I/O thread can read meanwhile. Only the handler's
 * thread writes it. If nobody follows the job, the cost is one uncontended lock per chunk. */
#ifndef WORKER_LIB_HANDLER_LIVE_LOG_H
#define WORKER_LIB_HANDLER_LIVE_LOG_H

#include <pthread.h>

#include "proto/base/buf.h"

struct capture;
struct job;

struct live_log {
    pthread_mutex_t lock; /* protects the next four fields */
    const struct job *job;
    const struct capture *log; /* NULL: no job is running */
    bool was_read;             /* a client has read a part of the log */
    bool awaited;              /* a reader waits for more, so `on_append` must be called */
    void (*on_append)(void *ctx);
    void *ctx;
};

/* `on_append` is called in the handler's thread when the log has grown and a reader waits. */
void live_log_init(struct live_log *l, void (*on_append)(void *ctx), void *ctx);
void live_log_fini(struct live_log *l);

/* Lets other threads read `log` as the job's log, until live_log_detach(). Call both in the
 * handler's thread. */
void live_log_attach(struct live_log *l, const struct job *job, struct capture *log);
/* Ends the reading of `log`. Returns the size of everything that was logged if a client has read a
 * part of it, otherwise 0. */
uint64_t live_log_detach(struct capture *log);
/* Call these around each change of a log that others can read. */
void live_log_lock(struct live_log *l);
void live_log_unlock_and_notify(struct live_log *l);

/* Copies up to `max` bytes that the job has logged after *offset to `out`; any thread may call
 * this. Bytes that are no longer kept are skipped, and *offset becomes the position of the first
 * byte copied. If there is nothing new, `on_append` is called as soon as there is. */
void live_log_read(struct live_log *l, const struct job *job, size_t max, uint64_t *offset,
                   struct buf *out);

#endif
