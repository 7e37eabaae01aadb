/* report.c: stores a job's progress and checkpoint for the I/O thread. Each value replaces the
 * previous one, so frequent reports need no more memory. */
#include "worker/lib/handler/report.h"

#include <stdlib.h>

#include "proto/base/err.h"
#include "proto/base/os/clock.h"
#include "worker/lib/handler/pool.h"
#include "worker/lib/handler/secrets.h"

static struct report *get_or_create_report(struct job *job)
{
    struct report *r = job->report;

    if (r)
        return r;
    r = calloc(1, sizeof *r);
    if (!r)
        return NULL;
    pthread_mutex_init(&r->lock, NULL);
    list_init(&r->link);
    r->job = job;
    r->id = job->id;
    r->run = job->run;
    job->report = r;
    return r;
}

/* A job's first report wakes the I/O thread. From then on, that thread checks for new ones by
 * itself. */
static void mark_alive_and_announce_once(struct report *r)
{
    report_mark_alive(r->job);
    if (!r->is_announced)
        pool_reported(r);
    r->is_announced = true;
}

int report_store_progress(struct job *job, const struct progress *progress)
{
    struct report *r = get_or_create_report(job);

    if (!r)
        return MUSTER_ENOMEM;
    pthread_mutex_lock(&r->lock);
    r->progress = *progress;
    secrets_mask(r->progress.text, r->progress.text_len);
    r->progress_count++;
    pthread_mutex_unlock(&r->lock);
    mark_alive_and_announce_once(r);
    return 0;
}

int report_store_checkpoint(struct job *job, struct slice value)
{
    struct report *r = get_or_create_report(job);
    uint8_t *copy = r ? malloc(value.len) : NULL, *old;

    if (!copy)
        return MUSTER_ENOMEM;
    memcpy(copy, value.data, value.len);
    pthread_mutex_lock(&r->lock);
    old = r->checkpoint;
    r->checkpoint = copy;
    r->checkpoint_len = (uint32_t)value.len;
    atomic_fetch_add(&r->checkpoint_number, 1);
    pthread_mutex_unlock(&r->lock);
    free(old);
    mark_alive_and_announce_once(r);
    return 0;
}

void report_flush_checkpoint(struct job *job)
{
    struct report *r = job->report;

    if (r)
        atomic_store(&r->flush_number, atomic_load(&r->checkpoint_number));
}

void report_mark_alive(struct job *job)
{
    if (job->stall_ms)
        atomic_store_explicit(&job->alive_us, clock_us(), memory_order_relaxed);
}

void report_free(struct report *r)
{
    if (!r)
        return;
    pthread_mutex_destroy(&r->lock);
    free(r->checkpoint);
    free(r);
}
