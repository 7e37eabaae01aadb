/* live_log.c: lets the I/O thread read a job's log while the handler writes it, under a lock. */
#include "worker/lib/handler/live_log.h"

#include "worker/lib/handler/capture_buffer.h"

void live_log_init(struct live_log *l, void (*on_append)(void *ctx), void *ctx)
{
    *l = (struct live_log){.on_append = on_append, .ctx = ctx};
    pthread_mutex_init(&l->lock, NULL);
}

void live_log_fini(struct live_log *l)
{
    pthread_mutex_destroy(&l->lock);
}

void live_log_attach(struct live_log *l, const struct job *job, struct capture *log)
{
    log->live = l;
    pthread_mutex_lock(&l->lock);
    l->job = job;
    l->log = log;
    l->was_read = false;
    pthread_mutex_unlock(&l->lock);
}

uint64_t live_log_detach(struct capture *log)
{
    struct live_log *l = log->live;
    bool was_read;

    if (!l)
        return 0;
    log->live = NULL;
    pthread_mutex_lock(&l->lock);
    was_read = l->was_read;
    l->job = NULL;
    l->log = NULL;
    pthread_mutex_unlock(&l->lock);
    return was_read ? log->total : 0;
}

void live_log_lock(struct live_log *l)
{
    pthread_mutex_lock(&l->lock);
}

void live_log_unlock_and_notify(struct live_log *l)
{
    bool awaited = l->awaited;

    l->awaited = false;
    pthread_mutex_unlock(&l->lock);
    if (awaited)
        l->on_append(l->ctx);
}

void live_log_read(struct live_log *l, const struct job *job, size_t max, uint64_t *offset,
                   struct buf *out)
{
    pthread_mutex_lock(&l->lock);
    if (l->job == job && l->log) {
        struct slice kept = capture_kept_output(l->log);
        uint64_t all = l->log->total, first = all - kept.len;
        if (*offset < first || *offset > all)
            *offset = first;
        size_t more = (size_t)(all - *offset);
        (void)buf_append(out, kept.data + (*offset - first), more < max ? more : max);
        l->was_read = true;
    }
    if (!out->len)
        l->awaited = true;
    pthread_mutex_unlock(&l->lock);
}
