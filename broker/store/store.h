/* store.h: durable storage with one interface and three implementations: in memory (tests), LMDB
 * (default), PostgreSQL (for several brokers: pg/pg.h).
 *
 * Not thread-safe: call it from one thread. Answers are durable once store_commit() returns 0. */
#ifndef BROKER_STORE_STORE_H
#define BROKER_STORE_STORE_H

#include "broker/model/batch.h"
#include "proto/base/err.h"

#define SHARD_BITS 8 /* the lowest bits of an id: the broker that created it */

struct engine;
struct store;

struct store_options {
    const char *directory;  /* LMDB: created if missing (0700) */
    uint64_t now_ms;        /* Unix ms, for deleting old data when opening */
    uint64_t retain_age_ms; /* history */
    uint64_t retain_jobs;
    uint64_t retain_bytes;
    uint64_t retain_args; /* per job; larger args are deleted when it ends */
    uint64_t parked_age_ms;
    uint64_t parked_bytes; /* 0: a quarter of the filesystem */
    uint64_t disk_reserve; /* bytes kept free for completions */
    uint64_t key_age_ms;   /* idempotency keys and client sessions: 24 h */
    uint64_t map_bytes;    /* of address space; 0: as much as possible (tests use little) */
    bool copy;             /* a copy of data that is stored elsewhere: never synced (pg/copy.h) */
};

#define STORE_OPTIONS_DEFAULT                                                                      \
    ((struct store_options){.retain_age_ms = 3600000,                                              \
                            .retain_jobs = 100000,                                                 \
                            .retain_bytes = 256u << 20,                                            \
                            .parked_age_ms = 180ull * 86400000,                                    \
                            .disk_reserve = 64u << 20,                                             \
                            .key_age_ms = 86400000})

/* Opens, checks and recovers a store. Errors: MUSTER_EINUSE (another process uses it),
 * MUSTER_EDAMAGED, MUSTER_ENEWER, MUSTER_EIO, MUSTER_ENOSPACE. `why` (at least 256 bytes) names the
 * file and what to do. */
int store_open_lmdb(struct store **ret, const struct store_options *options, char *why,
                    size_t why_size) MUSTER_MUSTCHECK;
int store_open_mem(struct store **ret, const struct store_options *options) MUSTER_MUSTCHECK;
void store_close(struct store **store);
/* The engine for backups (backup.h); valid until the store is closed. */
struct engine *store_engine(struct store *s);
/* The shard of the highest id; false if no id was used yet. */
bool store_shard(const struct store *s, uint8_t *ret);

/* Increments the epoch durably and reads the core's initial state. boot_free() releases
 * ret->memory. */
int store_boot(struct store *s, struct boot *ret, char *why, size_t why_size) MUSTER_MUSTCHECK;
void boot_free(struct boot *boot);

/* Carries out the batches in order, as one transaction. Returns 0 if everything is durable and all
 * answers are set. An OP_SUBMIT that found no space has the result MUSTER_ENOSPACE,
 * MUSTER_EDISK_RESERVE or MUSTER_EPARKED_FULL, and none of its jobs were stored. All other return
 * values are fatal (MUSTER_EIO, MUSTER_EDAMAGED, MUSTER_ENOSPACE): nothing was stored, and the
 * store can no longer be used. */
int store_commit(struct store *s, struct batch **batches, size_t count, char *why,
                 size_t why_size) MUSTER_MUSTCHECK;

#endif
