/* idle_reapers.c: keeps the descriptors of idle reapers on a stack, under a lock. */
#include "worker/process/idle_reapers.h"

#include <pthread.h>
#include <stdlib.h>

#include "worker/process/pipes.h"

#define FIRST_CAPACITY 16u

struct idle_reapers {
    pthread_mutex_t lock;
    bool ended;
    struct reaper_ends *ends;
    size_t count, capacity;
};

struct idle_reapers *idle_reapers_new(void)
{
    struct idle_reapers *i = calloc(1, sizeof *i);

    if (i)
        pthread_mutex_init(&i->lock, NULL);
    return i;
}

void reaper_close_fds(struct reaper_ends *ends)
{
    close_fd(&ends->control);
    close_fd(&ends->reports);
}

bool idle_reapers_pop(struct idle_reapers *i, struct reaper_ends *ret)
{
    bool any;

    pthread_mutex_lock(&i->lock);
    any = i->count > 0;
    if (any)
        *ret = i->ends[--i->count];
    pthread_mutex_unlock(&i->lock);
    return any;
}

static bool grow_if_full(struct idle_reapers *i)
{
    size_t capacity = i->capacity ? i->capacity * 2 : FIRST_CAPACITY;
    struct reaper_ends *grown;

    if (i->count < i->capacity)
        return true;
    grown = realloc(i->ends, capacity * sizeof *grown);
    if (!grown)
        return false;
    i->ends = grown;
    i->capacity = capacity;
    return true;
}

void idle_reapers_push(struct idle_reapers *i, struct reaper_ends ends)
{
    bool kept;

    pthread_mutex_lock(&i->lock);
    kept = !i->ended && grow_if_full(i);
    if (kept)
        i->ends[i->count++] = ends;
    pthread_mutex_unlock(&i->lock);
    if (!kept)
        reaper_close_fds(&ends);
}

void idle_reapers_close_all(struct idle_reapers *i)
{
    pthread_mutex_lock(&i->lock);
    while (i->count)
        reaper_close_fds(&i->ends[--i->count]);
    pthread_mutex_unlock(&i->lock);
}

void idle_reapers_shut_down(struct idle_reapers *i)
{
    pthread_mutex_lock(&i->lock);
    i->ended = true;
    pthread_mutex_unlock(&i->lock);
    idle_reapers_close_all(i);
}

void idle_reapers_free(struct idle_reapers *i)
{
    if (!i)
        return;
    idle_reapers_shut_down(i);
    pthread_mutex_destroy(&i->lock);
    free(i->ends);
    free(i);
}
