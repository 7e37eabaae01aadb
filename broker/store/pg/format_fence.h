/* format_fence.h: makes a standby exit as soon as the data has a format that it cannot serve.
 * Otherwise it would count as ready, and fail only when it is needed. Both functions read the
 * format in the engine's current transaction. */
#ifndef BROKER_STORE_PG_FORMAT_FENCE_H
#define BROKER_STORE_PG_FORMAT_FENCE_H

#include "broker/store/engine/write_set.h"

/* Returns MUSTER_ENEWER if the format is too new for this program. */
int format_fence_check(struct engine *e) MUSTER_MUSTCHECK;
/* Standbys up to 0.2.0 lack that check, and do not show their version, but they exit at a change to
 * a table that they do not know. If the format is too new for 0.1.0 or 0.2.0, this appends such a
 * change, which has no effect on later versions. `changes` keeps any error. */
void format_fence_append(struct engine *e, struct buf *changes);

#endif
