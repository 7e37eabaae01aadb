/* test_failures.c: starting, backing up, restoring and compacting, while each call of the system,
 * of LMDB and for memory fails in turn. Success is whole, and failure has a reason and loses no
 * job. */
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
#include "tests/lib/sweep.h"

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

static int remove_one(const char *path, const struct stat *st, int type, struct FTW *place)
{
    (void)st;
    (void)type;
    (void)place;
    return remove(path);
}

static void remove_all(const char *path)
{
    (void)nftw(path, remove_one, 4, FTW_DEPTH | FTW_PHYS);
}

static bool has_all_jobs(const char *directory)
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

static int back_up(struct fixture *fx)
{
    return back_up_to(fx, target);
}

static int restore(struct fixture *fx)
{
    struct restore r = {.backup = source, .data = target, .now_ms = fx->wall_ms};
    return restore_run(&r, why, sizeof why);
}

static int compact(struct fixture *fx)
{
    (void)fx;
    return compact_run(&(struct compact){.data = target}, why, sizeof why);
}

static int start(struct fixture *fx)
{
    struct store *store = NULL;
    struct store_options options = fx->options;
    options.directory = target;
    options.copy = false;
    int error = store_open_lmdb(&store, &options, why, sizeof why);
    store_close(&store);
    return error;
}

static void judge_copy(struct fixture *fx, int error)
{
    (void)fx;
    file_remove(target, LOCK_FILE); /* only its holder may remove it, and it hinders nobody */
    if (error)
        assert_true(rmdir(target) == 0 || errno == ENOENT);
    else
        assert_true(has_all_jobs(target));
    remove_all(target);
}

static void judge_kept(struct fixture *fx, int error)
{
    (void)fx;
    (void)error;
    assert_true(has_all_jobs(target));
}

static void judge_first_start(struct fixture *fx, int error)
{
    (void)error;
    if (start(fx) != 0)
        fail_msg("the next start: %s", why);
    remove_all(target);
}

static void sweep_work(struct fixture *fx, int (*work)(struct fixture *),
                       void (*judge)(struct fixture *, int error))
{
    static const int reasons[] = {EIO, ENOSPC};
    for (unsigned i = 0; i < sizeof reasons / sizeof reasons[0]; i++) {
        reason = reasons[i];
        for (struct sweep s = {.new_stacks_only = true, .kind = i}; sweep_next(&s);) {
            why[0] = '\0';
            sweep_arm(&s);
            int error = work(fx);
            sweep_arm(NULL);
            if (error && (!s.failed || !why[0]))
                fail_msg("call %u: %s: %s", s.failing, err_code(error), why);
            judge(fx, error);
        }
    }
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
    remove_all(source);
    remove_all(target);
    return fixture_down(state);
}

static void a_backup_is_whole_or_removed(void **state)
{
    sweep_work(*state, back_up, judge_copy);
}

static void a_restore_is_whole_or_removed(void **state)
{
    sweep_work(*state, restore, judge_copy);
}

static void compacting_and_starting_lose_no_job(void **state)
{
    assert_int_equal(restore(*state), 0);
    sweep_work(*state, compact, judge_kept);
    sweep_work(*state, start, judge_kept);
}

static void a_first_start_can_be_repeated(void **state)
{
    sweep_work(*state, start, judge_first_start);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_backup_is_whole_or_removed, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_restore_is_whole_or_removed, set_up, tear_down),
        cmocka_unit_test_setup_teardown(compacting_and_starting_lose_no_job, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_first_start_can_be_repeated, set_up, tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
