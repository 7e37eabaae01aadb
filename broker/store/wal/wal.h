/* wal.h: the write-ahead log. It is an engine in front of LMDB's, and makes a small commit durable
 * with one sync instead of two (decision 20). */
#ifndef BROKER_STORE_WAL_WAL_H
#define BROKER_STORE_WAL_WAL_H

#include "broker/store/engine/engine.h"
#include "broker/store/engine/store_options.h"

/* Like engine_lmdb(), but first commits what a crash has left in the directory's log. */
int wal_open_and_recover_lmdb(struct engine **ret, const struct store_options *options, char *why,
                              size_t why_size) MUSTER_MUSTCHECK;
/* Commits what a crash has left in the log, for programs that read the data file directly. The
 * caller must not hold the directory's lock. */
int wal_recover(const char *directory, char *why, size_t why_size) MUSTER_MUSTCHECK;

/* Creates a log, and returns an engine that owns `lmdb`. On an error, returns NULL and sets `why`.
 * The engine keeps LMDB's transaction open, so only one thread may use it, up to and including
 * wal_close_and_unwrap(). */
struct engine *wal_wrap_engine(struct engine *lmdb, const struct store_options *options, char *why,
                               size_t why_size);
/* Commits the logged changes to the data file, which is then complete without the log. Call outside
 * of a transaction. */
int wal_write_back(struct engine *e) MUSTER_MUSTCHECK;
/* Returns when to call wal_end_round(), by clock_ms(); UINT64_MAX if nothing is logged. */
uint64_t wal_deadline(struct engine *e);
/* Like wal_write_back(), but the next commit can be logged at once. A full disk only postpones it,
 * since the log still has the changes. */
int wal_end_round(struct engine *e) MUSTER_MUSTCHECK;
/* Frees the engine and returns LMDB's. Deletes the log if the data file does not need it. */
struct engine *wal_close_and_unwrap(struct engine *e);

#endif
