/* store_lmdb_inner.h: internals of the LMDB engine, for store_lmdb.c and store_lmdb_space.c. */
#ifndef BROKER_STORE_LMDB_STORE_LMDB_INNER_H
#define BROKER_STORE_LMDB_STORE_LMDB_INNER_H

#include <lmdb.h>

#include "broker/store/lmdb/lmdb_engine.h"

/* A table's cursors stay open for the whole transaction: LMDB first searches the cursor's current
 * page, so adjacent keys need no search from the root. */
struct place {
    MDB_dbi dbi;
    char prefix; /* the first byte of its keys in a shared tree; 0: it has its own tree */
    MDB_cursor *put, *pick;
    bool tail_known;
    size_t tail_len; /* the table's last key, once known; higher keys are appended */
    uint8_t tail[KEY_BYTES_MAX];
};

struct lmdb_engine {
    struct engine base;
    MDB_env *env;
    MDB_txn *txn;
    uint64_t map_bytes, reserve, page_bytes;
    uint64_t reusable, looked_ms; /* bytes of free pages in the file, and when they were counted */
    int lock_fd, data_fd;
    int failed;         /* the last error; 0: none yet */
    unsigned txn_flags; /* MDB_RDONLY if the engine only reads */
    bool borrowed;      /* the environment belongs to another engine */
    bool copies;        /* the filesystem is copy-on-write: rewriting a page needs a free block */
    struct place places[TABLE_COUNT];
};

static inline struct lmdb_engine *lmdb_of(struct engine *e)
{
    return (struct lmdb_engine *)(void *)e;
}

/* Converts LMDB's return code to 0 or an error, and describes the error in e->error. */
int lmdb_translate_error(struct engine *e, int rc, const char *what);
int lmdb_begin(struct engine *e);
void lmdb_abort(struct engine *e);

/* ---- store_lmdb_space.c: for struct engine_type ---- */

uint64_t lmdb_estimate_write_bytes(struct engine *e, uint64_t places);
int lmdb_grow_and_measure_room(struct engine *e, uint64_t need, struct room *ret);
bool lmdb_truncate_unused_end(struct engine *e);

#endif
