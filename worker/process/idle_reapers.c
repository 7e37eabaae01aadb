/* idle_reapers.c: a stack of their descriptors. */
#include "worker/process/idle_reapers.h"

#include <pthread.h>
#include <stdlib.h>

#include "worker/process/pipes.h"

#define FIRST_ROOM 16u

struct idle_reapers {
    pthread_mutex_t lock;
    bool ended;
    struct reaper_ends *ends;
    size_t count, room;
};

struct idle_reapers *idle_reapers_new(void)
{
    struct idle_reapers *i = calloc(1, sizeof *i);

    if (i)
        pthread_mutex_init(&i->lock, NULL);
    return i;
}

void reaper_ends_close(struct reaper_ends *ends)
{
    close_fd(&ends->control);
    close_fd(&ends->said);
}

bool idle_reapers_take(struct idle_reapers *i, struct reaper_ends *ret)
{
    bool any;

    pthread_mutex_lock(&i->lock);
    any = i->count > 0;
    if (any)
        *ret = i->ends[--i->count];
    pthread_mutex_unlock(&i->lock);
    return any;
}

static bool make_room(struct idle_reapers *i)
{
    size_t room = i->room ? i->room * 2 : FIRST_ROOM;
    struct reaper_ends *grown;

    if (i->count < i->room)
        return true;
    grown = realloc(i->ends, room * sizeof *grown);
    if (!grown)
        return false;
    i->ends = grown;
    i->room = room;
    return true;
}

void idle_reapers_give(struct idle_reapers *i, struct reaper_ends ends)
{
    bool kept;

    pthread_mutex_lock(&i->lock);
    kept = !i->ended && make_room(i);
    if (kept)
        i->ends[i->count++] = ends;
    pthread_mutex_unlock(&i->lock);
    if (!kept)
        reaper_ends_close(&ends);
}

void idle_reapers_close(struct idle_reapers *i)
{
    pthread_mutex_lock(&i->lock);
    while (i->count)
        reaper_ends_close(&i->ends[--i->count]);
    pthread_mutex_unlock(&i->lock);
}

void idle_reapers_end(struct idle_reapers *i)
{
    pthread_mutex_lock(&i->lock);
    i->ended = true;
    pthread_mutex_unlock(&i->lock);
    idle_reapers_close(i);
}

void idle_reapers_free(struct idle_reapers *i)
{
    if (!i)
        return;
    idle_reapers_end(i);
    pthread_mutex_destroy(&i->lock);
    free(i->ends);
    free(i);
}
