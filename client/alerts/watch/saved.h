/* saved.h: what watches have to remember across a restart, as one msgpack value. Pure.
 *
 * Rules are known by their name and trigger, and brokers by their endpoint, so both may be added,
 * removed and reordered. `endpoints` has an entry for each broker. */
#ifndef CLIENT_ALERTS_WATCH_SAVED_H
#define CLIENT_ALERTS_WATCH_SAVED_H

#include "client/alerts/watch/watch.h"

#define SAVED_MAX (256u << 20)

/* Appends the state of the watches to `out`, which records any error. */
void saved_encode_watches(struct buf *out, const struct watch *const *watches, size_t count,
                          const char *const *endpoints);
/* Restores a new watch from the saved state. Returns false if that state is damaged. */
bool saved_restore_watch(struct slice saved, struct watch *w, const char *const *endpoints,
                         uint64_t now_ms);

#endif
