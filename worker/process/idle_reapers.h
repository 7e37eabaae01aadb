/* idle_reapers.h: the worker's descriptors of idle reapers, for all its threads. The one that
 * became idle last is used first, because its data is still in the processor's caches. A new reaper
 * is created only if none is idle, so there are never more than commands have run at once. */
#ifndef WORKER_PROCESS_IDLE_REAPERS_H
#define WORKER_PROCESS_IDLE_REAPERS_H

#include <stdbool.h>

/* The worker's side of a reaper; -1: closed. */
struct reaper_ends {
    int control; /* the socket for requests and answers; see reaper.h */
    int reports; /* the pipe that its commands have as descriptor 3 */
};

void reaper_close_fds(struct reaper_ends *ends);

struct idle_reapers;

/* Returns NULL when out of memory. */
struct idle_reapers *idle_reapers_new(void);
/* Removes the reaper that became idle last; the caller owns its descriptors. Returns false if none
 * is idle. */
bool idle_reapers_pop(struct idle_reapers *i, struct reaper_ends *ret);
/* Takes over the descriptors of a reaper that has become idle. After idle_reapers_shut_down(),
 * closes them instead. */
void idle_reapers_push(struct idle_reapers *i, struct reaper_ends ends);
/* Closes the descriptors of all idle reapers. That ends them, and makes room for other
 * processes. */
void idle_reapers_close_all(struct idle_reapers *i);
/* Ends all idle reapers, and keeps none from now on. */
void idle_reapers_shut_down(struct idle_reapers *i);
void idle_reapers_free(struct idle_reapers *i);

#endif
