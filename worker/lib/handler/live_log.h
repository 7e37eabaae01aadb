/* live_log.h: the log of a running job, which the I/O thread can read meanwhile. Only the handler's
 * thread writes it. If nobody follows the job, the cost is one uncontended lock per chunk. */
#ifndef WORKER_LIB_HANDLER_LIVE_LOG_H
#define WORKER_LIB_HANDLER_LIVE_LOG_H

#include <pthread.h>

#include "proto/base/buf.h"

struct capture;
struct job;

struct live_log {
    pthread_mutex_t lock; /* protects: */
    const struct job *job;
    const struct capture *log; /* NULL: no job shows its log */
    bool read;                 /* somebody has read part of it, */
    bool awaited;              /* and wants to know when there is more: */
    void (*news)(void *ctx);
    void *ctx;
};

void live_log_init(struct live_log *l, void (*news)(void *ctx), void *ctx);
void live_log_fini(struct live_log *l);

/* In the handler's thread: makes this the job's log, until live_log_end(). */
void live_log_begin(struct live_log *l, const struct job *job, struct capture *log);
/* Returns the size of everything that was logged, if somebody has read part of it, otherwise 0. */
uint64_t live_log_end(struct capture *log);
/* Call these around each change of a log that others can read. */
void live_log_lock(struct live_log *l);
void live_log_unlock(struct live_log *l);

/* In any thread: copies up to `max` bytes that the job has logged after *offset to `out`. If bytes
 * are no longer kept, they are skipped, and *offset becomes the position of the first one copied.
 * If there is nothing new, `news` is called when there is. */
void live_log_read(struct live_log *l, const struct job *job, size_t max, uint64_t *offset,
                   struct buf *out);

#endif
