/* room.h: the maximum space that a group needs, and whether it is available. */
#ifndef BROKER_STORE_ROOM_H
#define BROKER_STORE_ROOM_H

#include "broker/store/inner.h"

/* The maximum number of bytes by which these batches can grow the data file. If they change
 * thousands of scattered jobs, it is only an estimate, and the commit may still find the disk full.
 */
uint64_t room_needed(struct store *s, struct batch *const *batches, size_t count);
/* Prepares the engine for the maximum that these batches need, if necessary by deleting the oldest
 * finished jobs in transactions of its own. Sets s->refuse, s->args_room and s->evicted. Returns 0
 * or a fatal error. */
int room_make(struct store *s, struct batch *const *batches, size_t count,
              struct room *ret) MUSTER_MUSTCHECK;

#endif
