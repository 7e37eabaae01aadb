/* fill.c: stores a restored data directory as the shard's first snapshot. */
#include <stdio.h>

#include "store/files.h"
#include "store/lmdb_engine.h"
#include "store/pg/beat.h"
#include "store/pg/pg.h"
#include "store/pg/schema.h"
#include "store/pg/snapshots.h"

/* Not 1: a log that starts with the first commit is complete without a snapshot. */
#define FIRST_COMMIT 2

struct filling {
    struct snapshots s;
    struct engine *from;
    char *why;
    size_t why_size;
};

static int refuse(struct filling *f, int error, const char *text)
{
    snprintf(f->why, f->why_size, "shard %u: %s", f->s.shard, text);
    return error;
}

/* Takes the lock, which keeps brokers away until everything is stored. */
static int claim(struct filling *f)
{
    uint32_t shard = f->s.shard;
    uint64_t found[2];
    int error = schema_check(&f->s.db);
    if (!error)
        error =
            db_ask(&f->s.db, found, 2,
                   "SELECT pg_try_advisory_lock(%d, %u)::int,"
                   " (SELECT count(*) FROM (SELECT FROM muster.log WHERE shard = %u LIMIT 1) l)",
                   LOCK_CLASS, shard, shard);
    if (error)
        return error;
    if (!found[0])
        return refuse(f, MUSTER_EINUSE, "a broker serves it from this database; stop that first");
    if (found[1])
        return refuse(f, MUSTER_EINVAL, "the database has jobs of it; restore into an empty one");
    return 0;
}

static int write_all(struct filling *f)
{
    struct db *db = &f->s.db;
    uint64_t epoch;
    int error = db_run(db, "BEGIN");
    if (!error)
        error = db_ask(db, &epoch, 1, "SELECT muster.take_over(%u)", f->s.shard);
    if (!error)
        error = snapshot_write(&f->s, f->from, epoch, FIRST_COMMIT);
    if (!error) /* the commit that the snapshot represents */
        error = db_run(db, "INSERT INTO muster.log VALUES (%u, %d, %llu, ''); COMMIT", f->s.shard,
                       FIRST_COMMIT, (unsigned long long)epoch);
    return error;
}

int pg_fill(const char *address, uint32_t shard, const char *data, char *why, size_t why_size)
{
    struct filling f = {.s = {.shard = shard, .stop_fd = -1}, .why = why, .why_size = why_size};
    char path[FILE_PATH_BYTES];
    int error = file_path(path, data, DATA_FILE, why, why_size);
    if (!error)
        error = engine_lmdb_file(&f.from, path, FILE_READ, why, why_size);
    if (error)
        return error;
    why[0] = '\0';
    error = db_open(&f.s.db, address, "musterd --restore");
    if (!error)
        error = claim(&f);
    if (!error)
        error = write_all(&f);
    if (error && !why[0])
        snprintf(why, why_size, "%s", error == MUSTER_EDAMAGED ? f.from->error : f.s.db.error);
    db_close(&f.s.db);
    engine_destroy(f.from);
    return error;
}
