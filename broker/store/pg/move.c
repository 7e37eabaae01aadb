/* move.c: moves a shard's jobs from a data directory to a database, as its first snapshot, and
 * back, as a local copy that becomes the data file. */
#include <inttypes.h>
#include <stdio.h>
#include <unistd.h>

#include "store/files.h"
#include "store/lmdb_engine.h"
#include "store/lmdb_file.h"
#include "store/pg/beat.h"
#include "store/pg/pg.h"
#include "store/pg/schema.h"
#include "store/pg/snapshots.h"

struct moving {
    const struct pg_move *m;
    struct snapshots s;
    uint64_t last;    /* the number of the last commit; 0: there is none */
    uint64_t moved;   /* the jobs have left this database */
    uint64_t waiting; /* jobs from SQL that no broker has taken yet */
    char *why;
    size_t why_size;
};

static struct moving moving_of(const struct pg_move *m, char *why, size_t why_size)
{
    why[0] = '\0';
    return (struct moving){
        .m = m, .s = {.shard = m->shard, .stop_fd = -1}, .why = why, .why_size = why_size};
}

static int refuse(struct moving *x, int error, const char *text)
{
    snprintf(x->why, x->why_size, "shard %u: %s", x->m->shard, text);
    return error;
}

/* Takes the lock, which keeps brokers away until the move is complete. */
static int claim(struct moving *x)
{
    struct db *db = &x->s.db;
    uint32_t shard = x->m->shard;
    uint64_t locked, found[3];
    int error = db_open(db, x->m->address, "musterd --restore");
    if (!error)
        error = schema_check(db);
    if (!error)
        error =
            db_ask(db, &locked, 1, "SELECT pg_try_advisory_lock(%d, %u)::int", LOCK_CLASS, shard);
    if (!error && !locked)
        return refuse(x, MUSTER_EINUSE, "a broker serves it from this database; stop that first");
    if (!error) /* The row's lock waits for a commit of a broker that has just been killed. */
        error = db_run(db, "SELECT FROM muster.shard WHERE shard = %u FOR UPDATE", shard);
    if (!error)
        error = db_ask(db, found, 3,
                       "SELECT (SELECT max(number) FROM muster.log WHERE shard = %u),"
                       " (SELECT count(moved_to) FROM muster.shard WHERE shard = %u),"
                       " (SELECT count(*) FROM muster.inbox"
                       "  WHERE refused IS NULL AND coalesce(shard, %u) = %u)",
                       shard, shard, shard, shard);
    if (error)
        return error;
    x->last = found[0];
    x->moved = found[1];
    x->waiting = found[2];
    return 0;
}

static int finish(struct moving *x, int error)
{
    if (error && !x->why[0])
        snprintf(x->why, x->why_size, "%s", x->s.db.error);
    db_close(&x->s.db);
    return error;
}

/* ---- into the database ---- */

/* The snapshot's commit follows a gap: a log that starts with 1, or continues an old copy, would be
 * taken as complete without it. */
static int write_all(struct moving *x, struct engine *from)
{
    struct db *db = &x->s.db;
    uint32_t shard = x->m->shard;
    uint64_t epoch, number = x->last + 2;
    int error = db_run(db,
                       "BEGIN; DELETE FROM muster.log WHERE shard = %u;"
                       " DELETE FROM muster.snap WHERE shard = %u;"
                       " UPDATE muster.shard SET moved_to = NULL WHERE shard = %u",
                       shard, shard, shard);
    if (!error)
        error = db_ask(db, &epoch, 1, "SELECT muster.take_over(%u)", shard);
    if (!error)
        error = snapshot_write(&x->s, from, epoch, number);
    if (error == MUSTER_EDAMAGED)
        return refuse(x, error, from->error);
    return error
               ? error
               : db_run(db,
                        "INSERT INTO muster.log VALUES (%u, %" PRIu64 ", %" PRIu64 ", ''); COMMIT",
                        shard, number, epoch);
}

int pg_move_in(const struct pg_move *m, char *why, size_t why_size)
{
    struct moving x = moving_of(m, why, why_size);
    struct engine *from;
    char path[FILE_PATH_BYTES];
    int error = file_path(path, m->data, DATA_FILE, why, why_size);
    if (!error)
        error = engine_lmdb_file(&from, path, FILE_READ, why, why_size);
    if (error)
        return error;
    error = claim(&x);
    if (!error && x.last && !x.moved)
        error = refuse(&x, MUSTER_EINVAL, "the database has jobs of it; restore into an empty one");
    if (!error)
        error = write_all(&x, from);
    engine_destroy(from);
    return finish(&x, error);
}

/* ---- out of the database ---- */

static int check_departure(struct moving *x)
{
    if (file_exists(x->m->data, DATA_FILE) || file_exists(x->m->data, MANIFEST_FILE)) {
        snprintf(x->why, x->why_size, "%.200s has jobs already; use another --data", x->m->data);
        return MUSTER_EINVAL;
    }
    if (!x->last)
        return refuse(x, MUSTER_EINVAL, "the database has no jobs of it; give the right --shard");
    if (x->waiting && !x->moved)
        return refuse(x, MUSTER_EINVAL,
                      "jobs from SQL wait in muster.inbox; stop calling muster.submit(), and run "
                      "the broker until it has taken them");
    return 0;
}

static int load_copy(struct moving *x, struct copy *c)
{
    struct store_options options = STORE_OPTIONS_DEFAULT;
    options.directory = x->m->data;
    int error = copy_open(c, &options);
    c->warn = x->m->warn;
    c->user = x->m->user;
    if (!error)
        error = copy_follow(c, &x->s.db, x->m->shard);
    copy_close(c);
    if (error)
        return refuse(x, error, c->why);
    error = inspect(x->m->found, c->directory, x->why, x->why_size);
    if (error || !x->m->found->verify.problems)
        return error;
    copy_distrust(x->m->data);
    return refuse(x, MUSTER_EDAMAGED, "the local copy is damaged; the next attempt recreates it");
}

/* Other shards get the jobs from SQL from now on. */
static int mark_as_moved(struct moving *x)
{
    char host[STANDBY_BYTES] = "", place[FILE_PATH_BYTES];
    (void)gethostname(host, sizeof host - 1);
    snprintf(place, sizeof place, "%s on %s", x->m->data, host);
    return db_send(&x->s.db, slice_str(place), NULL,
                   "WITH gone AS (DELETE FROM muster.intake WHERE shard = %u)"
                   " UPDATE muster.shard SET moved_to = encode($1, 'escape'), epoch = epoch + 1"
                   " WHERE shard = %u",
                   x->m->shard, x->m->shard);
}

/* The mark comes before the data file: after a crash in between, nobody serves the jobs until the
 * move is repeated, which is better than two brokers that do. */
int pg_move_out(const struct pg_move *m, char *why, size_t why_size)
{
    struct moving x = moving_of(m, why, why_size);
    struct copy copy;
    int lock_fd = -1;
    int error = claim(&x);
    if (!error)
        error = lmdb_file_claim(m->data, CLAIM_WRITE, &lock_fd, why, why_size);
    if (!error)
        error = check_departure(&x);
    if (!error)
        error = load_copy(&x, &copy);
    if (!error)
        error = mark_as_moved(&x);
    if (!error && (error = copy_promote(&copy)) != 0)
        snprintf(why, why_size, "%s", copy.why);
    lmdb_file_hand_over(m->data);
    if (lock_fd >= 0)
        close(lock_fd);
    return finish(&x, error);
}
