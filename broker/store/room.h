/* room.h: the space that a group needs, and whether it is available. */
#ifndef BROKER_STORE_ROOM_H
#define BROKER_STORE_ROOM_H

#include "broker/store/inner.h"

/* Estimates by how many bytes these batches can grow the data file. This is an upper bound, unless
 * they change thousands of scattered jobs. */
uint64_t room_needed(struct store *s, struct batch *const *batches, size_t count);
/* Prepares the engine for the space that these batches need, if necessary by deleting the oldest
 * finished jobs in transactions of its own. Sets s->refuse, s->args_room and s->evicted. Returns 0
 * or a fatal error. */
int room_make(struct store *s, struct batch *const *batches, size_t count,
              struct room *ret) MUSTER_MUSTCHECK;

#endif
