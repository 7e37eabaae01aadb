/* lmdb_engine.h: opens an LMDB engine: on a data directory, on a single file, or as a second reader
 * of an open one. */
#ifndef BROKER_STORE_LMDB_LMDB_ENGINE_H
#define BROKER_STORE_LMDB_LMDB_ENGINE_H

#include "broker/store/engine/engine.h"
#include "broker/store/engine/store_options.h"

/* Locks options->directory and opens its data file. Errors as in store_open_lmdb(). */
int engine_lmdb(struct engine **ret, const struct store_options *options, char *why,
                size_t why_size) MUSTER_MUSTCHECK;

enum file_mode {
    FILE_READ,  /* writes nothing, not even a lock, so nobody else may write */
    FILE_WRITE, /* creates a missing file; commits are only durable after engine_lmdb_sync() */
};

/* Opens a data file by its path. Does not use a directory or lock, and does not check pages. */
int engine_lmdb_file(struct engine **ret, const char *path, enum file_mode mode, char *why,
                     size_t why_size) MUSTER_MUSTCHECK;
int engine_lmdb_sync(struct engine *e) MUSTER_MUSTCHECK;

/* Creates an engine that reads the committed data of `of` in another thread. Its transaction is a
 * consistent snapshot and blocks nobody, but until it ends, LMDB cannot reuse the snapshot's pages.
 * Destroy it before `of`. */
int engine_lmdb_reader(struct engine **ret, struct engine *of, char *why,
                       size_t why_size) MUSTER_MUSTCHECK;
/* Returns the number of records and the size of their pages in bytes. Call within a transaction. */
int engine_lmdb_records_and_bytes(struct engine *e, uint64_t *ret_records,
                                  uint64_t *ret_bytes) MUSTER_MUSTCHECK;
/* Returns the size of the file in bytes up to its last page, without the preallocated space. */
int engine_lmdb_used_bytes(struct engine *e, uint64_t *ret) MUSTER_MUSTCHECK;
/* Returns the bytes available for new pages, which are exact if below the reserve plus `wanted`,
 * and the disk reserve, which is kept for completions. */
int engine_lmdb_available_bytes(struct engine *e, uint64_t wanted, uint64_t *ret_bytes,
                                uint64_t *ret_reserve) MUSTER_MUSTCHECK;

#endif
