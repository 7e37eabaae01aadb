/* report.c: the latest report replaces the previous one, so frequent reports need no more
 * memory. */
#include "worker/lib/handler/report.h"

#include <stdlib.h>

#include "proto/base/err.h"
#include "proto/base/os/clock.h"
#include "worker/lib/handler/pool.h"

static struct report *report_of(struct job *job)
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

/* The first report wakes the I/O thread, which from then on checks by itself. */
static void tell(struct report *r)
{
    report_alive(r->job);
    if (!r->told)
        pool_reported(r);
    r->told = true;
}

int report_progress(struct job *job, const struct progress *progress)
{
    struct report *r = report_of(job);

    if (!r)
        return MUSTER_ENOMEM;
    pthread_mutex_lock(&r->lock);
    r->progress = *progress;
    r->words++;
    pthread_mutex_unlock(&r->lock);
    tell(r);
    return 0;
}

int report_checkpoint(struct job *job, struct slice value)
{
    struct report *r = report_of(job);
    uint8_t *copy = r ? malloc(value.len) : NULL, *old;

    if (!copy)
        return MUSTER_ENOMEM;
    memcpy(copy, value.data, value.len);
    pthread_mutex_lock(&r->lock);
    old = r->checkpoint;
    r->checkpoint = copy;
    r->checkpoint_len = (uint32_t)value.len;
    atomic_fetch_add(&r->number, 1);
    pthread_mutex_unlock(&r->lock);
    free(old);
    tell(r);
    return 0;
}

void report_alive(struct job *job)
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
