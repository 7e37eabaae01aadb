/* stamp.h: how a data file says that it is incomplete without its log. In place of its format it
 * has STORE_FORMAT_WAL, which older programs refuse, the round of the log that follows it, and the
 * row that was there before. The store never sees this. */
#ifndef BROKER_STORE_WAL_STAMP_H
#define BROKER_STORE_WAL_STAMP_H

#include "broker/store/engine/engine.h"
#include "broker/store/wal/wal_file.h"

/* Marks the data in the engine's transaction. Appends the change that undoes this to `ret_undo`. */
int wal_stamp_write(struct engine *e, struct wal_round round,
                    struct buf *ret_undo) MUSTER_MUSTCHECK;
/* Whether this value of the format's row is a mark; *ret_plain is the value that it replaced. */
bool wal_stamp_decode(struct slice value, struct wal_round *ret_round, struct slice *ret_plain);
/* Returns the value that any row has without the mark. */
struct slice wal_strip_stamp(enum table table, struct slice key, struct slice value);
/* Sets `ret` to the write set that completes the data in the engine's transaction and removes its
 * mark; empty if it has none. The caller frees it, even after an error. `ret_torn` and errors: as
 * in wal_file_read(). */
int wal_read_pending(struct engine *e, const char *directory, struct buf *ret, bool *ret_torn,
                     char *why, size_t why_size) MUSTER_MUSTCHECK;

#endif
