/* pg.h: the PostgreSQL store, which several brokers share: one serves, while the others keep up to
 * date and can take over. */
#ifndef BROKER_STORE_PG_PG_H
#define BROKER_STORE_PG_PG_H

#include "broker/store/backup/inspect.h"
#include "broker/store/serving_lease.h"
#include "broker/store/store.h"
#include "proto/base/buf.h"

/* What a person can do with a copy of a running broker's database. The first needs the shard. */
#define PG_ADOPT_SQL "SELECT muster.take_over(%u);"
#define PG_EMPTY_SQL                                                                               \
    "TRUNCATE muster.shard, muster.beat, muster.log, muster.snap, muster.intake, muster.inbox, "   \
    "muster.inbox_stored, muster.job_rows, muster.job_rows_of;"

struct pg_options {
    const char *address; /* any libpq connection string */
    uint32_t shard;
    struct serving *serving;                    /* of the broker; valid until the store is closed */
    void (*standby)(void *user);                /* called repeatedly while another broker serves */
    void (*warn)(void *user, const char *text); /* gets warnings, on any thread; may be NULL */
    void *user;
    /* Called on another thread when this broker hangs and has left the shard to a standby. The
     * store cannot be closed then, so this should end the process. May be NULL. */
    void (*exit_after_hang)(const char *why);
    uint64_t snapshot_bytes; /* minimum size of the log between two snapshots; 0: 256 MiB */
};

/* Returns when this broker serves, however long that takes; meanwhile, pg->serving says what is
 * wrong. Creates a local copy for reading in options->directory, and recreates it if it is damaged.
 * Since damage may only show in store_boot(), this function calls it, too. Errors as in
 * store_open_lmdb(), and: MUSTER_ENOTFOUND (wrong address, or the database is not prepared),
 * MUSTER_EDENIED, MUSTER_ECLOSED (no database), MUSTER_ESTATE (a copy; see origin.h). */
int store_open_pg(struct store **ret, struct boot *ret_boot, const struct store_options *options,
                  const struct pg_options *pg, char *why, size_t why_size) MUSTER_MUSTCHECK;
/* Like store_open_pg(), but opens only the engine. */
int engine_pg_open(struct engine **ret, const struct store_options *options,
                   const struct pg_options *pg, char *why, size_t why_size) MUSTER_MUSTCHECK;

/* Makes the next start build a new local copy. Call after an open store has returned
 * MUSTER_EDAMAGED. */
void pg_invalidate_copy(const char *data);

/* Prepares the database for this version of musterd, in one transaction. Writes to the empty
 * `ret_text` what it did and what an administrator may want to do, or why it failed; without a
 * final newline. */
int pg_migrate(const char *address, struct buf *ret_text) MUSTER_MUSTCHECK;

/* A move of a shard's jobs between a database and a data directory. */
struct pg_move {
    const char *address, *data;
    uint32_t shard;
    struct inspection *found; /* set by pg_export_shard(): what the new data file holds */
    void (*warn)(void *user, const char *text);
    void *user;
};

/* Stores the contents of the data directory, which must not be in use, as the shard's. Errors:
 * MUSTER_EINUSE (a broker serves the shard), MUSTER_EINVAL (the database already has jobs of it);
 * otherwise as in store_open_pg(). */
int pg_import_shard(const struct pg_move *m, char *why, size_t why_size) MUSTER_MUSTCHECK;
/* Makes the data directory's data file from the shard's jobs. From then on, no broker serves them
 * from the database. Errors as above; MUSTER_EINVAL: the directory has jobs, the database has
 * none, or jobs from SQL wait. */
int pg_export_shard(const struct pg_move *m, char *why, size_t why_size) MUSTER_MUSTCHECK;
/* Checks a connection string without using the network. Returns MUSTER_ENOTFOUND or MUSTER_EDENIED
 * with `why`. */
int pg_check_address(const char *address, char *why, size_t why_size) MUSTER_MUSTCHECK;
/* Whether a connection string contains a password, or another value that libpq calls secret. */
bool pg_has_password(const char *address);

#endif
