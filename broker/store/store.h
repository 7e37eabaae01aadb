/* store.h: durable storage with one interface and three implementations: in memory (tests), LMDB
 * (default), PostgreSQL (for several brokers: pg/pg.h).
 *
 * Not thread-safe: call it from one thread. Answers are durable once store_commit() returns 0. */
#ifndef BROKER_STORE_STORE_H
#define BROKER_STORE_STORE_H

#include "broker/model/batch.h"
#include "broker/store/engine/store_options.h"
#include "proto/base/err.h"

#define SHARD_BITS 8 /* the lowest bits of an id: the broker that created it */
#define ID_MAX     (UINT64_MAX - (1ull << 56)) /* of the year 2108, well before they wrap */

struct engine;
struct store;

/* Opens, checks and recovers a store. Errors: MUSTER_EINUSE (another process uses it),
 * MUSTER_EDAMAGED, MUSTER_ENEWER, MUSTER_EIO, MUSTER_ENOSPACE. `why` (at least 256 bytes) names the
 * file and what to do. */
int store_open_lmdb(struct store **ret, const struct store_options *options, char *why,
                    size_t why_size) MUSTER_MUSTCHECK;
void store_close(struct store **store);
/* The engine for backups (backup.h); valid until the store is closed. */
struct engine *store_engine(struct store *s);
/* The shard of the highest id; false if no id was used yet. */
bool store_shard(const struct store *s, uint8_t *ret);

/* Increments the epoch durably and reads the core's initial state. boot_free() releases
 * ret->memory. */
int store_boot(struct store *s, struct boot *ret, char *why, size_t why_size) MUSTER_MUSTCHECK;
void boot_free(struct boot *boot);

/* Carries out the batches in order, normally as one transaction. A transaction is held in memory,
 * so once it has written `transaction_bytes`, it is committed between the changes of two jobs.
 *
 * Returns 0 if everything is durable and all answers are set. An OP_SUBMIT that found no space has
 * the result MUSTER_ENOSPACE, MUSTER_EDISK_RESERVE or MUSTER_EPARKED_FULL, and none of its jobs
 * were stored. All other return values are fatal (MUSTER_EIO, MUSTER_EDAMAGED, MUSTER_ENOSPACE):
 * only each batch's `ops_committed` were stored, and the store can no longer be used. */
int store_commit(struct store *s, struct batch **batches, size_t count, char *why,
                 size_t why_size) MUSTER_MUSTCHECK;

/* After store_open_lmdb(): from now on, small commits take one sync (wal/wal.h). The thread that
 * commits next must make all further calls, up to store_log_end(). Returns false, with `why`, if no
 * log can be created; the store then works without. */
bool store_log_begin(struct store *s, char *why, size_t why_size);
/* Lets readers of store_engine() see all commits so far. Errors are fatal. */
int store_log_flush(struct store *s, char *why, size_t why_size) MUSTER_MUSTCHECK;
/* Returns when to call store_log_end_round(), by clock_ms(); UINT64_MAX if nothing is logged. */
uint64_t store_log_deadline(struct store *s);
/* Commits the log's changes to the data file, so that losing the log costs only later ones. Errors
 * are fatal. */
int store_log_end_round(struct store *s, char *why, size_t why_size) MUSTER_MUSTCHECK;
/* Unless store_log_flush() has just succeeded, the log stays for the next start. */
void store_log_end(struct store *s);

#endif
