/* import_export.c: moves a shard's jobs from a data directory to a database, as its first snapshot,
 * and back, as a local copy that becomes the data file. */
#include <ctype.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "broker/store/backup/other_store.h"
#include "broker/store/engine/files.h"
#include "broker/store/lmdb/lmdb_engine.h"
#include "broker/store/lmdb/lmdb_file.h"
#include "broker/store/pg/heartbeat.h"
#include "broker/store/pg/pg.h"
#include "broker/store/pg/schema.h"
#include "broker/store/pg/shard_use.h"
#include "broker/store/pg/snapshots.h"

#define PLACE_BYTES 256

struct moving {
    const struct pg_move *m;
    struct snapshots s;
    uint64_t last;              /* the number of the last commit; 0: there is none */
    char moved_to[PLACE_BYTES]; /* where the jobs have gone from this database, or empty */
    uint64_t waiting;           /* jobs from SQL that no broker has taken yet */
    char *why;
    size_t why_size;
};

static struct moving move_init(const struct pg_move *m, char *why, size_t why_size)
{
    why[0] = '\0';
    return (struct moving){
        .m = m, .s = {.shard = m->shard, .stop_fd = -1}, .why = why, .why_size = why_size};
}

static int fail_with_reason(struct moving *x, int error, const char *text)
{
    snprintf(x->why, x->why_size, "shard %u: %s", x->m->shard, text);
    return error;
}

static int read_shard_state(struct moving *x)
{
    PGresult *row;
    int error = db_query_rows(
        &x->s.db, &row, NULL,
        "SELECT (SELECT max(number) FROM muster.log WHERE shard = s),"
        " (SELECT moved_to FROM muster.shard WHERE shard = s),"
        " (SELECT count(*) FROM muster.inbox"
        "  WHERE refused IS NULL AND coalesce(shard, s) = s) FROM (VALUES (%u)) v (s)",
        x->m->shard);
    if (error)
        return error;
    x->last = db_number_at(row, 0, 0);
    snprintf(x->moved_to, sizeof x->moved_to, "%s", PQgetvalue(row, 0, 1));
    x->waiting = db_number_at(row, 0, 2);
    PQclear(row);
    return 0;
}

/* Takes the lock, which keeps brokers away until the move is complete. It waits a moment, since
 * PostgreSQL ends the session of a broker or of another move only after that program has ended. */
static int connect_and_lock_shard(struct moving *x)
{
    struct db *db = &x->s.db;
    uint32_t shard = x->m->shard;
    int error = db_open(db, x->m->address, "musterd --restore");
    if (!error)
        error = schema_check(db);
    if (!error)
        error = db_run(db, "SET LOCAL lock_timeout = '2s'; SELECT pg_advisory_lock(%d, %u)",
                       LOCK_CLASS, shard);
    if (error == MUSTER_EBUSY)
        return fail_with_reason(
            x, MUSTER_EINUSE,
            "a broker is serving this shard from the database; stop the broker first");
    if (!error) /* The row's lock waits for a commit of a broker that has just been killed. */
        error = db_run(db, "SELECT FROM muster.shard WHERE shard = %u FOR UPDATE", shard);
    return error ? error : read_shard_state(x);
}

static int close_and_explain_error(struct moving *x, int error)
{
    if (error && !x->why[0])
        snprintf(x->why, x->why_size, "%s", x->s.db.error[0] ? x->s.db.error : err_text(error));
    db_close(&x->s.db);
    return error;
}

/* ---- into the database ---- */

/* The snapshot's commit number leaves a gap. A log that starts with 1, or that continues an old
 * local copy, would look complete, and a broker would not load the snapshot. */
static int replace_shard_with_snapshot(struct moving *x, struct engine *from)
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
        error = db_query_numbers(db, &epoch, 1, "SELECT muster.take_over(%u)", shard);
    if (!error)
        error = snapshot_write(&x->s, from, epoch, number);
    if (error && from->error[0])
        return fail_with_reason(x, error, from->error);
    return error
               ? error
               : db_run(db,
                        "INSERT INTO muster.log VALUES (%u, %" PRIu64 ", %" PRIu64 ", ''); COMMIT",
                        shard, number, epoch);
}

int pg_import_shard(const struct pg_move *m, char *why, size_t why_size)
{
    struct moving x = move_init(m, why, why_size);
    struct engine *from;
    bool used = false;
    char path[FILE_PATH_BYTES];
    int error = file_path(path, m->data, DATA_FILE, why, why_size);
    if (!error)
        error = engine_lmdb_file(&from, path, FILE_READ, why, why_size);
    if (error)
        return error;
    error = connect_and_lock_shard(&x);
    if (!error && !x.moved_to[0])
        error = shard_is_used(&x.s.db, m->shard, &used);
    if (!error && used)
        error = fail_with_reason(
            &x, MUSTER_EINVAL,
            "the database already has jobs or other data for this shard, so nothing was moved. "
            "Unless the data comes from an interrupted move, restore into an empty database");
    if (!error)
        error = replace_shard_with_snapshot(&x, from);
    engine_destroy(from);
    return close_and_explain_error(&x, error);
}

/* ---- out of the database ---- */

static void describe_destination(const char *data, char ret[PLACE_BYTES])
{
    char host[STANDBY_BYTES] = "", path[PATH_MAX];
    (void)gethostname(host, sizeof host - 1);
    snprintf(ret, PLACE_BYTES, "%.200s on %s", realpath(data, path) ? path : data, host);
    for (char *c = ret; *c; c++)
        *c = isascii((unsigned char)*c) ? *c : '?'; /* the database may have any encoding */
}

static int check_inbox_is_empty(struct moving *x)
{
    if (x->waiting && !x->moved_to[0])
        return fail_with_reason(
            x, MUSTER_EINVAL,
            "jobs submitted from SQL are still waiting in muster.inbox; stop calling "
            "muster.submit() and run the broker until it has picked them up");
    return 0;
}

/* A move to the same place may be repeated, since it may have been interrupted. */
static int check_export_is_allowed(struct moving *x, const char *place)
{
    int error = file_find(x->m->data, DATA_FILE, x->why, x->why_size);
    if (error == MUSTER_ENOTFOUND)
        error = file_find(x->m->data, MANIFEST_FILE, x->why, x->why_size);
    if (error && error != MUSTER_ENOTFOUND)
        return error;
    if (!error) {
        snprintf(x->why, x->why_size,
                 "%.200s already contains jobs: if they were moved there, start the broker; "
                 "otherwise use a different --data directory",
                 x->m->data);
        return MUSTER_EINVAL;
    }
    if (x->moved_to[0] && strcmp(x->moved_to, place) != 0) {
        snprintf(x->why, x->why_size, "the jobs of shard %u were already moved to %s", x->m->shard,
                 x->moved_to);
        return MUSTER_EINVAL;
    }
    if (!x->last)
        return fail_with_reason(x, MUSTER_EINVAL,
                                "the database has no jobs for this shard; check --shard");
    return check_inbox_is_empty(x);
}

static int load_and_verify_copy(struct moving *x, struct local_copy *c)
{
    struct store_options options = STORE_OPTIONS_DEFAULT;
    options.directory = x->m->data;
    int error = local_copy_open_if_trusted(c, &options);
    c->warn = x->m->warn;
    c->user = x->m->user;
    if (!error)
        error = local_copy_catch_up(c, &x->s.db, x->m->shard);
    local_copy_close(c);
    if (error)
        return fail_with_reason(x, error, c->why);
    error = inspect(x->m->found, c->directory, x->why, x->why_size);
    if (error || !x->m->found->verify.problems)
        return error;
    local_copy_invalidate(x->m->data);
    return fail_with_reason(x, MUSTER_EDAMAGED,
                            "the local copy is damaged; it will be recreated on the next attempt");
}

/* Records that the shard has moved. From now on, other shards get the jobs from SQL. The new epoch
 * stops a broker that was only cut off. */
static int mark_as_moved(struct moving *x, const char *place)
{
    return db_run_with_bytes(
        &x->s.db, slice_str(place), NULL,
        "WITH moved AS (UPDATE muster.shard SET moved_to = $1, epoch = epoch + 1"
        "  WHERE shard = %u RETURNING shard, epoch),"
        " gone AS (DELETE FROM muster.intake WHERE shard = (SELECT shard FROM moved))"
        " UPDATE muster.beat b SET epoch = m.epoch FROM moved m WHERE b.shard = m.shard",
        x->m->shard);
}

/* The shard is recorded as moved before the data file appears. After a crash in between, nobody
 * serves the jobs until the move is repeated, which is better than two brokers serving them. */
int pg_export_shard(const struct pg_move *m, char *why, size_t why_size)
{
    struct moving x = move_init(m, why, why_size);
    struct local_copy copy;
    char place[PLACE_BYTES];
    int lock_fd = -1;
    int error = connect_and_lock_shard(&x);
    if (!error && x.last)
        error = folder_remove_unused_store(m->data, why, why_size);
    if (!error)
        error = lmdb_file_claim(m->data, CLAIM_WRITE, &lock_fd, why, why_size);
    describe_destination(m->data, place);
    if (!error)
        error = check_export_is_allowed(&x, place);
    if (!error)
        error = load_and_verify_copy(&x, &copy);
    if (!error) /* jobs from SQL may have arrived while the copy was loaded */
        error = read_shard_state(&x);
    if (!error)
        error = check_inbox_is_empty(&x);
    if (!error)
        error = mark_as_moved(&x, place);
    if (!error) {
        error = local_copy_make_data_file(&copy);
        if (error)
            snprintf(why, why_size, "%s", copy.why);
    }
    lmdb_file_hand_over(m->data);
    if (lock_fd >= 0)
        close(lock_fd);
    return close_and_explain_error(&x, error);
}
