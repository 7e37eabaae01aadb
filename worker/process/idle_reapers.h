/* idle_reapers.h: the worker's descriptors of idle reapers, for all its threads. The one that
 * became idle last is used first, because its data is still in the processor's caches. A new reaper
 * is created only if none is idle, so there are never more than commands have run at once. */
#ifndef WORKER_PROCESS_IDLE_REAPERS_H
#define WORKER_PROCESS_IDLE_REAPERS_H

#include <stdbool.h>

/* The worker's side of a reaper; -1: closed. */
struct reaper_ends {
    int control; /* see reaper.h */
    int said;    /* what its commands write to descriptor 3 */
};

void reaper_ends_close(struct reaper_ends *ends);

struct idle_reapers;

/* NULL when out of memory. */
struct idle_reapers *idle_reapers_new(void);
/* Returns false if there is none. */
bool idle_reapers_take(struct idle_reapers *i, struct reaper_ends *ret);
/* Adds them. After idle_reapers_end(), closes them instead. */
void idle_reapers_give(struct idle_reapers *i, struct reaper_ends ends);
/* Closes all of them, which ends the reapers, to make room for others. */
void idle_reapers_close(struct idle_reapers *i);
/* Likewise, and keeps none from now on. */
void idle_reapers_end(struct idle_reapers *i);
void idle_reapers_free(struct idle_reapers *i);

#endif
