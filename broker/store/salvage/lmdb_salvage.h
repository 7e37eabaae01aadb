/* lmdb_salvage.h: reads the rows of a damaged data file, without LMDB and without writing to it.
 *
 * A row's checksum covers its table and key, so an intact row can be recognized on any page. What
 * it does not show is the row's age: LMDB leaves outdated copies of rows on free pages. A row is
 * *current* if a tree leads to its page, or if the lists of free pages are whole and lack that
 * page. All other rows are *strays*. */
#ifndef BROKER_STORE_SALVAGE_LMDB_SALVAGE_H
#define BROKER_STORE_SALVAGE_LMDB_SALVAGE_H

#include "broker/store/engine/engine.h"

struct lmdb_salvage;

/* Receives a row, whose slices are valid during the call. Returns 0, MUSTER_EINVAL if the row is a
 * duplicate, or an error that ends the reading. */
typedef int row_reader(void *user, enum table table, struct slice key, struct slice value);

/* Opens a data file, and treats a missing one as empty. Errors: MUSTER_EDENIED, MUSTER_EIO,
 * MUSTER_ENOMEM. */
int lmdb_salvage_open(struct lmdb_salvage **ret, const char *path, char *why,
                      size_t why_size) MUSTER_MUSTCHECK;
void lmdb_salvage_close(struct lmdb_salvage **file);

/* Reads the current rows; call it only once. `on_damaged` gets the rows whose checksum is wrong, if
 * their table is known. Returns 0, MUSTER_ENOMEM, or the error of a callback. */
int lmdb_salvage_read_current_rows(struct lmdb_salvage *x, row_reader *on_current,
                                   row_reader *on_damaged, void *user) MUSTER_MUSTCHECK;
/* Reads the intact strays of the tables whose bits are set. Call after
 * lmdb_salvage_read_current_rows(), which has the same errors. */
int lmdb_salvage_read_stray_rows(struct lmdb_salvage *x, uint64_t tables, row_reader *on_stray,
                                 void *user) MUSTER_MUSTCHECK;

/* ---- after lmdb_salvage_read_current_rows() ---- */

/* Whether the current rows may be those of an earlier commit, or of several. */
bool lmdb_salvage_may_lack_commits(const struct lmdb_salvage *file);

#define GAP_KEY_BYTES 16

/* A range of keys whose rows could not be read. The keys are truncated, or padded with zeros. A
 * table that shares its tree has at most one gap, which covers all of its keys. */
struct gap {
    uint8_t low[GAP_KEY_BYTES], high[GAP_KEY_BYTES];
};

/* Returns the table's gaps in the order of their keys; they belong to `file`. */
const struct gap *lmdb_salvage_gaps(const struct lmdb_salvage *file, enum table table,
                                    size_t *ret_count);
bool lmdb_salvage_is_in_gap(const struct lmdb_salvage *file, enum table table, struct slice key);

#endif
