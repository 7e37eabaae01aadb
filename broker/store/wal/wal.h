/* wal.h: the write-ahead log: an engine in front of LMDB's that makes a small commit durable with
 * one sync instead of two (decision 20). */
#ifndef BROKER_STORE_WAL_WAL_H
#define BROKER_STORE_WAL_WAL_H

#include "broker/store/engine/engine.h"
#include "broker/store/engine/store_options.h"

/* Like engine_lmdb(), but first commits what a crash has left in the directory's log. */
int wal_open_lmdb(struct engine **ret, const struct store_options *options, char *why,
                  size_t why_size) MUSTER_MUSTCHECK;
/* The same for programs that read the data file itself. The directory must not be locked. */
int wal_recover(const char *directory, char *why, size_t why_size) MUSTER_MUSTCHECK;

/* Creates a log, and returns an engine that owns `lmdb`; or NULL, and sets `why`. It keeps
 * LMDB's transaction open, so only one thread may use it, up to and including wal_end(). */
struct engine *wal_begin(struct engine *lmdb, const struct store_options *options, char *why,
                         size_t why_size);
/* Makes the data file complete without the log. Call outside of a transaction. */
int wal_write_back(struct engine *e) MUSTER_MUSTCHECK;
/* Frees the engine and returns LMDB's. Deletes the log if the data file does not need it. */
struct engine *wal_end(struct engine *e);

#endif
