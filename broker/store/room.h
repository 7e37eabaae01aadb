/* room.h: the maximum space that a group needs, and whether it is available. */
#ifndef BROKER_STORE_ROOM_H
#define BROKER_STORE_ROOM_H

#include "broker/store/inner.h"

/* The maximum number of bytes by which these batches can grow the data file. */
uint64_t room_needed(struct store *s, struct batch *const *batches, size_t count);
/* Prepares the engine for the maximum that these batches need, and sets s->args_room to the size of
 * args that may be kept. Returns 0, or the error for refused submits. */
int room_check(struct store *s, struct batch *const *batches, size_t count,
               struct room *ret) MUSTER_MUSTCHECK;

#endif
