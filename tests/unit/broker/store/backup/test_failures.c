/* test_failures.c: starting, backing up, restoring, compacting, salvaging and moving, while each
 * call of the system, of LMDB and for memory, and each SQL statement, fails in turn. A success must
 * be complete, and a failure must give a reason and lose no job. */
#include "tests/unit/broker/store/fixture.h"

#include <errno.h>
#include <ftw.h>
#include <stdio.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include <lmdb.h>

#include "broker/store/backup/backup.h"
#include "broker/store/backup/compact.h"
#include "broker/store/backup/restore.h"
#include "broker/store/engine/files.h"
#include "broker/store/salvage/salvage.h"
#include "tests/lib/sweep.h"
#if MUSTER_STORE_PG
#include "broker/store/pg/local_copy.h"
#include "tests/unit/broker/store/pg_server.h"
#endif

#define JOBS 20

static int reason; /* errno of the calls that fail */
static char source[96], target[96], why[STORE_WHY_BYTES];

#define SYSTEM(type, name, parameters, arguments)                                                  \
    SWEEP_WRAP(type, name, parameters, arguments, true, (errno = reason, -1))
#define LMDB(name, parameters, arguments) SWEEP_WRAP(int, name, parameters, arguments, true, reason)

SYSTEM(int, open, (const char *path, int flags, mode_t mode), (path, flags, mode))
SYSTEM(int, mkdir, (const char *path, mode_t mode), (path, mode))
SYSTEM(int, rename, (const char *from, const char *to), (from, to))
SYSTEM(int, lstat, (const char *path, struct stat *ret), (path, ret))
SYSTEM(int, fstat, (int fd, struct stat *ret), (fd, ret))
SYSTEM(int, fstatvfs, (int fd, struct statvfs *ret), (fd, ret))
SYSTEM(int, flock, (int fd, int how), (fd, how))
SYSTEM(int, fsync, (int fd), (fd))
SYSTEM(int, ftruncate, (int fd, off_t size), (fd, size))
SYSTEM(int, fallocate, (int fd, int mode, off_t at, off_t size), (fd, mode, at, size))
SYSTEM(ssize_t, read, (int fd, void *to, size_t size), (fd, to, size))
SYSTEM(ssize_t, write, (int fd, const void *from, size_t size), (fd, from, size))
SYSTEM(ssize_t, pread, (int fd, void *to, size_t size, off_t at), (fd, to, size, at))
SYSTEM(ssize_t, pwrite, (int fd, const void *from, size_t size, off_t at), (fd, from, size, at))
LMDB(mdb_env_create, (MDB_env * *ret), (ret))
LMDB(mdb_env_open, (MDB_env * e, const char *path, unsigned flags, mode_t mode),
     (e, path, flags, mode))
LMDB(mdb_env_set_mapsize, (MDB_env * e, size_t size), (e, size))
LMDB(mdb_env_sync, (MDB_env * e, int force), (e, force))
LMDB(mdb_txn_begin, (MDB_env * e, MDB_txn *parent, unsigned flags, MDB_txn **ret),
     (e, parent, flags, ret))
LMDB(mdb_dbi_open, (MDB_txn * t, const char *name, unsigned flags, MDB_dbi *ret),
     (t, name, flags, ret))
LMDB(mdb_get, (MDB_txn * t, MDB_dbi table, MDB_val *k, MDB_val *v), (t, table, k, v))
LMDB(mdb_cursor_open, (MDB_txn * t, MDB_dbi table, MDB_cursor **ret), (t, table, ret))
LMDB(mdb_cursor_get, (MDB_cursor * c, MDB_val *k, MDB_val *v, MDB_cursor_op op), (c, k, v, op))
LMDB(mdb_cursor_put, (MDB_cursor * c, MDB_val *k, MDB_val *v, unsigned flags), (c, k, v, flags))
SWEEP_WRAP(int, mdb_txn_commit, (MDB_txn * t), (t), true, (mdb_txn_abort(t), reason))

static int remove_entry(const char *path, const struct stat *st, int type, struct FTW *place)
{
    (void)st;
    (void)type;
    (void)place;
    return remove(path);
}

static void remove_tree(const char *path)
{
    (void)nftw(path, remove_entry, 4, FTW_DEPTH | FTW_PHYS);
}

static bool verifies_with_all_jobs(const char *directory)
{
    struct inspection x = {0};
    char text[STORE_WHY_BYTES];
    return inspect(&x, directory, text, sizeof text) == 0 && !x.verify.problems &&
           x.verify.ready == JOBS;
}

static int back_up_to(struct fixture *fx, const char *directory)
{
    struct backup b = {.engine = store_engine(fx->store), .data = fx->dir, .directory = directory};
    return backup_run(&b, why, sizeof why);
}

static int back_up_to_target(struct fixture *fx)
{
    return back_up_to(fx, target);
}

static int restore_backup(struct fixture *fx)
{
    struct restore r = {.backup = source, .data = target, .now_ms = fx->wall_ms};
    return restore_run(&r, why, sizeof why);
}

static int compact_store(struct fixture *fx)
{
    (void)fx;
    return compact_run(&(struct compact){.data = target}, why, sizeof why);
}

static int open_and_close_store(struct fixture *fx)
{
    struct store *store = NULL;
    struct store_options options = fx->options;
    options.directory = target;
    options.copy = false;
    int error = store_open_lmdb(&store, &options, why, sizeof why);
    store_close(&store);
    return error;
}

static void check_and_remove_copy(struct fixture *fx, int error)
{
    (void)fx;
    file_remove(target, LOCK_FILE); /* The next try accepts these two leftovers. */
    file_remove(target, ".gitignore");
    if (error)
        assert_true(rmdir(target) == 0 || errno == ENOENT);
    else
        assert_true(verifies_with_all_jobs(target));
    remove_tree(target);
}

static void check_jobs_kept(struct fixture *fx, int error)
{
    (void)fx;
    (void)error;
    assert_true(verifies_with_all_jobs(target));
}

static void check_store_opens_and_remove(struct fixture *fx, int error)
{
    (void)error;
    if (open_and_close_store(fx) != 0)
        fail_msg("the next start: %s", why);
    remove_tree(target);
}

static void run_sweep_round(struct fixture *fx, struct sweep *s, int (*work)(struct fixture *),
                            void (*check)(struct fixture *, int error))
{
    why[0] = '\0';
    sweep_arm(s);
    int error = work(fx);
    sweep_arm(NULL);
    if (error && (!s->failed || !why[0]))
        fail_msg("call %u: %s: %s", s->failing, err_code(error), why);
    check(fx, error);
}

static void fail_each_call(struct fixture *fx, int (*work)(struct fixture *),
                           void (*check)(struct fixture *, int error))
{
    static const int reasons[] = {EIO, ENOSPC};
    for (unsigned i = 0; i < sizeof reasons / sizeof reasons[0]; i++) {
        reason = reasons[i];
        for (struct sweep s = {.new_stacks_only = true, .kind = i}; sweep_next(&s);)
            run_sweep_round(fx, &s, work, check);
    }
}

/* These rounds are slow, so each call only fails alone, never together with all later ones. */
static void fail_each_call_alone(struct fixture *fx, int (*work)(struct fixture *),
                                 void (*check)(struct fixture *, int error))
{
    reason = EIO;
    for (struct sweep s = {.new_stacks_only = true}; sweep_next(&s);)
        if (!s.lasting)
            run_sweep_round(fx, &s, work, check);
}

static int set_up(void **state)
{
    (void)fixture_lmdb(state);
    struct fixture *fx = *state;
    fx_lane(fx, 1, "q", "k");
    fx_submit(fx, 1, JOBS, "job");
    fx_commit(fx);
    snprintf(source, sizeof source, "%s-source", fx->dir);
    snprintf(target, sizeof target, "%s-target", fx->dir);
    return back_up_to(fx, source);
}

static int tear_down(void **state)
{
    remove_tree(source);
    remove_tree(target);
    return fixture_down(state);
}

static void a_backup_is_whole_or_removed(void **state)
{
    fail_each_call(*state, back_up_to_target, check_and_remove_copy);
}

static void a_restore_is_whole_or_removed(void **state)
{
    fail_each_call(*state, restore_backup, check_and_remove_copy);
}

static void compacting_and_starting_lose_no_job(void **state)
{
    assert_int_equal(restore_backup(*state), 0);
    fail_each_call(*state, compact_store, check_jobs_kept);
    fail_each_call(*state, open_and_close_store, check_jobs_kept);
}

/* A file of a backup shows that no store may be created in this directory. A failing call must not
 * make the broker overlook it. */
static void a_partial_backup_is_not_opened_whichever_call_fails(void **state)
{
    assert_int_equal(back_up_to_target(*state), 0);
    file_remove(target, BACKUP_FILE);
    reason = EIO;
    for (struct sweep s = {0}; sweep_next(&s);) {
        sweep_arm(&s);
        int error = open_and_close_store(*state);
        sweep_arm(NULL);
        assert_int_not_equal(error, 0);
    }
}

static void a_failed_first_start_can_be_repeated(void **state)
{
    fail_each_call(*state, open_and_close_store, check_store_opens_and_remove);
}

static bool loss_reported;

static void note_loss(void *user, enum note note, const char *line)
{
    (void)user;
    (void)line;
    loss_reported |= note == NOTE_LOSS;
}

static int salvage_target(struct fixture *fx)
{
    struct salvage x = {.data = target, .now_ms = fx->wall_ms, .on_note = note_loss};
    loss_reported = false;
    return salvage_run(&x, why, sizeof why);
}

static void restore_without_queue_row(struct fixture *fx)
{
    struct store *store = NULL;
    struct store_options options = fx->options;
    options.directory = target;
    remove_tree(target);
    assert_int_equal(restore_backup(fx), 0);
    assert_int_equal(store_open_lmdb(&store, &options, why, sizeof why), 0);
    assert_int_equal(engine_begin(store->engine), 0);
    assert_int_equal(engine_del(store->engine, TABLE_QUEUE, slice_str("q")), 0);
    assert_int_equal(engine_commit(store->engine), 0);
    store_close(&store);
}

/* A page that cannot be read counts as a bad sector, so a salvage may succeed without it. */
static void check_salvage_whole_after_retry(struct fixture *fx, int error)
{
    if (error && salvage_target(fx) != 0)
        fail_msg("the next salvage: %s", why);
    assert_true(verifies_with_all_jobs(target) || (!error && loss_reported));
    assert_int_equal(file_find(target, "damaged-1", why, sizeof why), 0);
    restore_without_queue_row(fx);
}

static void a_failed_salvage_can_be_repeated(void **state)
{
    restore_without_queue_row(*state);
    fail_each_call_alone(*state, salvage_target, check_salvage_whole_after_retry);
}

#if MUSTER_STORE_PG
SWEEP_WRAP(int, PQsendQuery, (PGconn * c, const char *sql), (c, sql), true, 0)
SWEEP_WRAP(int, PQsendQueryParams,
           (PGconn * c, const char *sql, int count, const Oid *types, const char *const *values,
            const int *lengths, const int *formats, int format),
           (c, sql, count, types, values, lengths, formats, format), true, 0)

#define UNDO_MIGRATION "DELETE FROM muster.version; DROP SCHEMA IF EXISTS muster_views CASCADE"

static struct db db; /* the test's own connection */
static uint32_t shard = 1000;

static int import_shard_into_pg(struct fixture *fx)
{
    (void)fx;
    struct pg_move m = {.address = db.address, .data = target, .shard = ++shard};
    return pg_import_shard(&m, why, sizeof why);
}

static void check_import_whole_or_absent(struct fixture *fx, int error)
{
    (void)fx;
    uint64_t rows[2];
    assert_int_equal(db_query_numbers(&db, rows, 2,
                                      "SELECT (SELECT count(*) FROM muster.log WHERE shard = %u),"
                                      " (SELECT count(*) FROM muster.snap WHERE shard = %u)",
                                      shard, shard),
                     0);
    assert_int_equal(rows[0], !error);
    assert_int_equal(rows[1], !error);
}

static int export_shard_from_pg(struct fixture *fx)
{
    (void)fx;
    struct inspection found = {0};
    struct pg_move m = {.address = db.address, .data = target, .shard = shard, .found = &found};
    return pg_export_shard(&m, why, sizeof why);
}

static void check_export_whole_after_retry(struct fixture *fx, int error)
{
    if (error && file_find(target, DATA_FILE, why, sizeof why) && export_shard_from_pg(fx) != 0)
        fail_msg("the next move: %s", why);
    check_and_remove_copy(fx, 0);
}

static void a_failed_move_to_or_from_pg_can_be_repeated(void **state)
{
    assert_int_equal(db_open(&db, pg_server_start_once(), "test"), 0);
    assert_int_equal(restore_backup(*state), 0);
    fail_each_call_alone(*state, import_shard_into_pg, check_import_whole_or_absent);
    assert_int_equal(import_shard_into_pg(*state), 0);
    remove_tree(target);
    fail_each_call_alone(*state, export_shard_from_pg, check_export_whole_after_retry);
    db_close(&db);
}

static int catch_up_local_copy(struct fixture *fx, uint32_t number)
{
    struct local_copy copy;
    struct store_options options = fx->options;
    options.directory = target;
    options.new_store = true; /* otherwise an empty shard is refused */
    int error = local_copy_open_if_trusted(&copy, &options);
    if (!error)
        error = local_copy_catch_up(&copy, &db, number);
    local_copy_close(&copy);
    snprintf(why, sizeof why, "%s", copy.why);
    return error;
}

static int catch_up_with_empty_shard(struct fixture *fx)
{
    return catch_up_local_copy(fx, shard + 1);
}

static int invalidate_copy_and_catch_up(struct fixture *fx)
{
    local_copy_invalidate(target);
    return catch_up_with_empty_shard(fx);
}

static void check_copy_set_aside(struct fixture *fx, int error)
{
    char aside[128], copy[128];
    uint64_t epoch;
    assert_int_equal(db_run(&db, "ROLLBACK"), 0);
    assert_int_equal(
        db_query_numbers(&db, &epoch, 1, "SELECT epoch FROM muster.log WHERE shard = %u", shard),
        0);
    snprintf(aside, sizeof aside, "%s/aside-%llu-2", target, (unsigned long long)epoch);
    snprintf(copy, sizeof copy, "%s/postgresql", target);
    assert_true(verifies_with_all_jobs(aside) || (error && verifies_with_all_jobs(copy)));
    remove_tree(target);
    assert_int_equal(catch_up_local_copy(fx, shard), 0);
}

static void a_copy_that_is_ahead_is_never_lost(void **state)
{
    assert_int_equal(db_open(&db, pg_server_start_once(), "test"), 0);
    assert_int_equal(restore_backup(*state), 0);
    assert_int_equal(import_shard_into_pg(*state), 0);
    remove_tree(target);
    assert_int_equal(catch_up_local_copy(*state, shard), 0);
    fail_each_call_alone(*state, catch_up_with_empty_shard, check_copy_set_aside);
    fail_each_call_alone(*state, invalidate_copy_and_catch_up, check_copy_set_aside);
    db_close(&db);
}

static int migrate_schema(struct fixture *fx)
{
    (void)fx;
    struct buf output;
    buf_init(&output, sizeof why);
    int error = pg_migrate(db.address, &output);
    snprintf(why, sizeof why, "%.*s",
             SLICE_FMT(output.error ? slice_str("out of memory") : buf_slice(&output)));
    buf_fini(&output);
    return error;
}

/* The views and the version come back together, or not at all. */
static void check_and_undo_migration(struct fixture *fx, int error)
{
    (void)fx;
    uint64_t found[2];
    assert_int_equal(
        db_query_numbers(&db, found, 2,
                         "SELECT (count(*) > 0)::int, (to_regclass('muster_views.jobs')"
                         " IS NOT NULL)::int FROM muster.version"),
        0);
    assert_int_equal(found[0], !error);
    assert_int_equal(found[1], !error);
    assert_int_equal(db_run(&db, UNDO_MIGRATION), 0);
}

static void a_migration_is_whole_or_undone(void **state)
{
    assert_int_equal(db_open(&db, pg_server_start_once(), "test"), 0);
    assert_int_equal(db_run(&db, UNDO_MIGRATION), 0);
    fail_each_call_alone(*state, migrate_schema, check_and_undo_migration);
    assert_int_equal(migrate_schema(*state), 0);
    db_close(&db);
}
#endif

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_backup_is_whole_or_removed, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_restore_is_whole_or_removed, set_up, tear_down),
        cmocka_unit_test_setup_teardown(compacting_and_starting_lose_no_job, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_failed_first_start_can_be_repeated, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_partial_backup_is_not_opened_whichever_call_fails, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(a_failed_salvage_can_be_repeated, set_up, tear_down),
#if MUSTER_STORE_PG
        NEEDS_PG(a_failed_move_to_or_from_pg_can_be_repeated, set_up, tear_down),
        NEEDS_PG(a_copy_that_is_ahead_is_never_lost, set_up, tear_down),
        NEEDS_PG(a_migration_is_whole_or_undone, set_up, tear_down),
#endif
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
