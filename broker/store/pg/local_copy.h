/* local_copy.h: a local data file with the data of the log, used for all reads. Since the log is
 * authoritative, the copy is written without syncs, and is rebuilt if it is damaged or the machine
 * has restarted. */
#ifndef BROKER_STORE_PG_LOCAL_COPY_H
#define BROKER_STORE_PG_LOCAL_COPY_H

#include "broker/store/engine/engine.h"
#include "broker/store/engine/files.h"
#include "broker/store/pg/db.h"
#include "broker/store/store.h"
#include "proto/base/buf.h"

struct local_copy {
    struct engine *engine; /* NULL until local_copy_catch_up() if the copy cannot be trusted */
    struct store_options options; /* of the engine, with the copy's own folder */
    const char *data;             /* the data directory that contains this folder */
    char directory[FILE_PATH_BYTES];
    uint64_t epoch, number; /* of its last commit; 0: it is empty */
    bool matches;           /* the log contains this commit */
    bool checked_folder;    /* it belongs to no other store */
    struct buf position_row;
    /* Called when the copy is kept aside. Set it after local_copy_open_if_trusted(); it may be
     * NULL. */
    void (*warn)(void *user, const char *text);
    void *user;
    char why[256];
};

/* Opens the existing copy, if it can be trusted. Errors as in store_open_lmdb(), with the reason in
 * c->why. */
int local_copy_open_if_trusted(struct local_copy *c,
                               const struct store_options *options) MUSTER_MUSTCHECK;
void local_copy_close(struct local_copy *c);
/* Makes the next local_copy_open_if_trusted() in this data directory start with an empty copy. */
void local_copy_invalidate(const char *data);

/* Applies new commits from the log, and rebuilds the copy if it does not match the log. A copy with
 * commits that the database has lost is first kept aside. Errors are as in db.h and engine.h, with
 * the reason in c->why, and MUSTER_ECONFLICT as in backup/other_store.h. */
int local_copy_catch_up(struct local_copy *c, struct db *db, uint32_t shard) MUSTER_MUSTCHECK;

/* Calls `reader` in a transaction, and survives a damaged copy. The reason for an error is in
 * c->why. */
int local_copy_read(struct local_copy *c, int (*reader)(struct engine *, void *),
                    void *user) MUSTER_MUSTCHECK;
/* Empties the copy, if that is possible. */
void local_copy_discard(struct local_copy *c);

/* Closes the copy, and makes it the data file of its data directory. */
int local_copy_make_data_file(struct local_copy *c) MUSTER_MUSTCHECK;

/* Records in the engine's current transaction that it contains everything up to commit `number`. */
int local_copy_write_position(struct local_copy *c, uint64_t epoch,
                              uint64_t number) MUSTER_MUSTCHECK;
/* Reads which commit is the last one that `engine` contains. Both numbers are 0 if there is
 * none. */
int local_copy_read_position(struct engine *engine, uint64_t *ret_epoch,
                             uint64_t *ret_number) MUSTER_MUSTCHECK;

#endif
