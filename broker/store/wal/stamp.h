/* stamp.h: the *stamp*, by which a data file says that it is incomplete without its write-ahead
 * log. The stamp replaces the value of the row that holds the store's format. It contains
 * STORE_FORMAT_WAL, which older programs refuse, the round of the log that follows the data file,
 * and the original value. The store never sees the stamp. */
#ifndef BROKER_STORE_WAL_STAMP_H
#define BROKER_STORE_WAL_STAMP_H

#include "broker/store/engine/engine.h"
#include "broker/store/wal/wal_file.h"

/* Writes the stamp in the engine's transaction, and appends the change that removes it to
 * `ret_undo`. */
int wal_stamp_write(struct engine *e, struct wal_round round,
                    struct buf *ret_undo) MUSTER_MUSTCHECK;
/* Returns whether this value of the format's row is a stamp. If so, *ret_plain is the original
 * value. */
bool wal_stamp_decode(struct slice value, struct wal_round *ret_round, struct slice *ret_plain);
/* Returns the original value if the row holds the stamp, and otherwise `value` itself. */
struct slice wal_value_without_stamp(enum table table, struct slice key, struct slice value);
/* Raises META_WAL_ROUNDS in the engine's transaction. Logged with the first commit of a round, it
 * shows whether a data file without a stamp already has that round. */
int wal_count_round(struct engine *e) MUSTER_MUSTCHECK;
/* Sets *ret if the last round of the directory's log is newer than the data in the engine's
 * transaction, whatever its stamp says. Errors: MUSTER_ENOMEM. */
int wal_is_newer(struct engine *e, const char *directory, bool *ret) MUSTER_MUSTCHECK;
/* Reads the logged changes that the data in the engine's transaction lacks. `ret` gets them as a
 * write set that also removes the stamp, and is empty if there is no stamp. The caller frees `ret`,
 * even after an error. `ret_torn` and the errors are as in wal_file_read(); a log that is newer
 * than a data file without a stamp is damage too. */
int wal_read_pending(struct engine *e, const char *directory, struct buf *ret, bool *ret_torn,
                     char *why, size_t why_size) MUSTER_MUSTCHECK;

#endif
