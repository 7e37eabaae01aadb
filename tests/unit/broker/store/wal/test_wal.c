/* test_wal.c: the write-ahead log: what it saves, and that neither aborts, crashes nor failing
 * disks lose a commit. Power cuts are in tests/power/. */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "broker/store/engine/files.h"
#include "broker/store/lmdb/lmdb_engine.h"
#include "broker/store/wal/wal.h"
#include "broker/store/wal/wal_file.h"
#include "tests/lib/store_mem.h"
#include "tests/unit/broker/store/fixture.h"

/* The wrappers below get only the log's calls, not LMDB's. An error that a test sets fails the next
 * call. */
static int syncs, sync_error, write_error;

int __wrap_fdatasync(int fd);
ssize_t __real_pwrite(int fd, const void *data, size_t bytes, off_t at);
ssize_t __wrap_pwrite(int fd, const void *data, size_t bytes, off_t at);

static bool move_injected_error_to_errno(int *error)
{
    errno = *error;
    *error = 0;
    return errno != 0;
}

int __wrap_fdatasync(int fd)
{
    (void)fd;
    syncs++;
    return move_injected_error_to_errno(&sync_error) ? -1 : 0;
}

ssize_t __wrap_pwrite(int fd, const void *data, size_t bytes, off_t at)
{
    return move_injected_error_to_errno(&write_error) ? -1 : __real_pwrite(fd, data, bytes, at);
}

static void enable_write_ahead_log(struct fixture *fx)
{
    assert_true(store_log_begin(fx->store, fx->why, sizeof fx->why));
    fx->engine = fx->store->engine;
}

/* The first commit marks the data file. */
static int set_up(void **state)
{
    fixture_lmdb(state);
    enable_write_ahead_log(*state);
    fx_lane(*state, 1, "queue", "kind");
    syncs = 0;
    return 0;
}

static int open_store(struct fixture *fx)
{
    return store_open_lmdb(&fx->store, &fx->options, fx->why, sizeof fx->why);
}

/* Closing the store writes nothing to the data file, so it is as good as a crash. */
static void crash_and_reopen(struct fixture *fx)
{
    store_close(&fx->store);
    assert_int_equal(open_store(fx), 0);
    enable_write_ahead_log(fx);
}

static void commit_submits(struct fixture *fx, int commits, uint32_t jobs)
{
    while (commits--) {
        struct op *op = fx_submit(fx, 1, jobs, "job");
        fx_commit(fx);
        assert_int_equal(op->result, 0);
    }
}

static void crash_and_expect_ready_count(struct fixture *fx, uint64_t ready)
{
    crash_and_reopen(fx);
    assert_int_equal(fx_counters(fx, "queue").ready, ready);
    fx_verify(fx);
}

static void only_small_commits_are_logged(void **state)
{
    struct fixture *fx = *state;
    commit_submits(fx, 10, 1);
    assert_int_equal(fx_counters(fx, "queue").ready, 10);
    assert_int_equal(syncs, 10);
    commit_submits(fx, 1, 3000);
    assert_int_equal(syncs, 10);
    commit_submits(fx, 1100, 1); /* more than the file holds */
    assert_int_equal(syncs, 10 + 1100 - 1);
    syncs = 0;
    commit_submits(fx, 40, 300); /* more changes than a write-back may have */
    assert_int_equal(syncs, 40 - 1);
    crash_and_expect_ready_count(fx, 10 + 3000 + 1100 + 40 * 300);
}

static void write_back(struct fixture *fx)
{
    assert_int_equal(store_log_end_round(fx->store, fx->why, sizeof fx->why), 0);
}

static void only_logged_changes_have_a_deadline(void **state)
{
    struct fixture *fx = *state;
    assert_int_equal(store_log_deadline(fx->store), UINT64_MAX);
    commit_submits(fx, 1, 1);
    uint64_t deadline = store_log_deadline(fx->store);
    commit_submits(fx, 200, 1);
    assert_int_equal(store_log_deadline(fx->store), deadline);
    engine_fault(fx->engine->copy, FAULT_COMMIT, 1, 1, MUSTER_ENOSPACE);
    write_back(fx);
    assert_int_not_equal(store_log_deadline(fx->store), UINT64_MAX);
    write_back(fx);
    assert_int_equal(fx_counters(fx, "queue").ready, 201);
    assert_int_equal(store_log_deadline(fx->store), UINT64_MAX);
    commit_submits(fx, 1, 1);
    assert_int_equal(syncs, 202);
    crash_and_expect_ready_count(fx, 202);
}

static void a_failed_sync_is_final(void **state)
{
    struct fixture *fx = *state;
    commit_submits(fx, 2, 1);
    sync_error = ENOSPC;
    fx_submit(fx, 1, 1, "job");
    assert_int_equal(fx_try_commit(fx), MUSTER_EIO);
    assert_non_null(strstr(fx->why, WAL_FILE));
    assert_int_equal(store_log_flush(fx->store, fx->why, sizeof fx->why), MUSTER_EIO);
    crash_and_expect_ready_count(fx, 3); /* the last one was not acknowledged, but written */
}

static void a_refused_write_is_not_final(void **state)
{
    struct fixture *fx = *state;
    write_error = EINVAL; /* O_DIRECT */
    commit_submits(fx, 1, 1);
    assert_int_equal(syncs, 1);
    write_error = ENOSPC; /* copy-on-write */
    commit_submits(fx, 2, 1);
    assert_int_equal(syncs, 2);
    crash_and_expect_ready_count(fx, 3);
}

/* While the log is unused, the data file alone has every commit. */
static void the_log_is_unused_when_space_is_short(void **state)
{
    struct fixture *fx = *state;
    uint64_t stored = 0;
    fx->options.map_bytes = 4u << 20;
    crash_and_reopen(fx);
    for (;; stored += 200) {
        syncs = 0;
        struct op *op = fx_submit(fx, 1, 200, "job");
        fx_commit(fx);
        if (op->result) {
            assert_int_equal(op->result, MUSTER_EDISK_RESERVE);
            break;
        }
    }
    assert_int_equal(syncs, 0);
    store_close(&fx->store);
    file_remove(fx->dir, WAL_FILE);
    assert_int_equal(open_store(fx), 0);
    assert_int_equal(fx_counters(fx, "queue").ready, stored);
}

/* ---- damage ---- */

static void expect_open_fails(struct fixture *fx, const char *problem)
{
    assert_int_equal(open_store(fx), MUSTER_EDAMAGED);
    assert_non_null(strstr(fx->why, problem));
}

static void a_damaged_record_is_not_taken_for_the_end_of_the_log(void **state)
{
    struct fixture *fx = *state;
    char wal[128], data[128];
    size_t size, data_size;
    snprintf(wal, sizeof wal, "%s/" WAL_FILE, fx->dir);
    snprintf(data, sizeof data, "%s/" DATA_FILE, fx->dir);
    commit_submits(fx, 3, 1);
    uint8_t *log = fx_read_file(wal, &size), *older = fx_read_file(data, &data_size);
    commit_submits(fx, 1, 3000);
    commit_submits(fx, 1, 1);
    store_close(&fx->store);
    fx_write_file(data, older, data_size);
    expect_open_fails(fx, "is newer than");
    assert_int_equal(unlink(wal), 0);
    expect_open_fails(fx, "is missing");
    fx_write_file(wal, log, size - 1);
    expect_open_fails(fx, "is truncated");
    for (size_t block = 0; block < 3; block++) {
        for (size_t at = 0; at < WAL_HEAD_BYTES + block; at += 4) { /* each field */
            log[block * WAL_BLOCK_BYTES + at] ^= 2;
            fx_write_file(wal, log, size);
            expect_open_fails(fx, block ? "has a damaged record" : "belongs to another");
            log[block * WAL_BLOCK_BYTES + at] ^= 2;
        }
    }
    free(log);
    free(older);
}

static void a_log_without_its_store_is_refused(void **state)
{
    struct fixture *fx = *state;
    struct engine *fresh;
    char data[128];
    snprintf(data, sizeof data, "%s/" DATA_FILE, fx->dir);
    commit_submits(fx, 1, 1);
    store_close(&fx->store);
    assert_int_equal(unlink(data), 0);
    assert_int_equal(engine_lmdb_file(&fresh, data, FILE_WRITE, fx->why, sizeof fx->why), 0);
    engine_destroy(fresh);
    expect_open_fails(fx, "does not contain a store");
}

/* ---- the last record ---- */

#define SECTOR      512u
#define LAST        (2 * WAL_BLOCK_BYTES) /* the offset of the last record */
#define FIRST_BYTES 100

enum verdict { CLEAN, TORN, DAMAGED };

/* A log before and after the write of its last record. */
struct write {
    struct fixture *fx;
    struct wal_round round;
    char path[128];
    uint8_t *before, *after;
};

/* Earlier rounds have records of `old_bytes` zeros. */
static struct write build_log_capturing_last_write(struct fixture *fx, uint64_t round,
                                                   size_t old_bytes, size_t bytes)
{
    static uint8_t zeros[WAL_CHANGES_MAX], changes[WAL_CHANGES_MAX];
    struct write w = {.fx = fx};
    struct wal_file f;
    size_t size;
    memset(changes, 'c', sizeof changes);
    snprintf(w.path, sizeof w.path, "%s/" WAL_FILE, fx->dir);
    assert_int_equal(wal_file_create(&f, fx->dir, fx->why, sizeof fx->why), 0);
    for (wal_file_next_round(&f); f.round.number < round; wal_file_next_round(&f))
        for (int i = 0; i < 4; i++)
            assert_int_equal(wal_file_append(&f, slice_of(zeros, old_bytes)), 0);
    assert_int_equal(wal_file_append(&f, slice_of(changes, FIRST_BYTES)), 0);
    w.before = fx_read_file(w.path, &size);
    assert_int_equal(wal_file_append(&f, slice_of(changes, bytes)), 0);
    w.after = fx_read_file(w.path, &size);
    w.round = f.round;
    wal_file_close(&f);
    return w;
}

/* Reads the log with these bytes in place of those at `at`. */
static enum verdict read_patched_log(const struct write *w, size_t at, const uint8_t *bytes,
                                     size_t len)
{
    struct buf changes;
    bool torn = false;
    int fd = open(w->path, O_WRONLY | O_CLOEXEC);
    buf_init(&changes, WAL_BYTES);
    assert_int_equal(pwrite(fd, bytes, len, (off_t)at), len);
    int error = wal_file_read(w->fx->dir, w->round, &changes, &torn, w->fx->why, sizeof w->fx->why);
    assert_int_equal(pwrite(fd, w->after + at, len, (off_t)at), len);
    assert_true(error ? error == MUSTER_EDAMAGED : changes.len == FIRST_BYTES);
    close(fd);
    buf_fini(&changes);
    return error ? DAMAGED : torn ? TORN : CLEAN;
}

static void free_log_snapshots(struct write *w)
{
    free(w->before);
    free(w->after);
}

static void a_torn_write_is_never_damage(void **state)
{
    const size_t old_bytes[] = {10, 3 * SECTOR, WAL_CHANGES_MAX};
    uint8_t left[4 * SECTOR];
    for (size_t i = 0; i < 4; i++) {
        struct write w =
            build_log_capturing_last_write(*state, i ? 2 : 1, i ? old_bytes[i - 1] : 0, 3 * SECTOR);
        for (unsigned written = 0; written < 15; written++) { /* a bit for each sector */
            for (size_t at = 0; at < sizeof left; at++)
                left[at] = (written >> at / SECTOR & 1 ? w.after : w.before)[LAST + at];
            enum verdict verdict = read_patched_log(&w, LAST, left, sizeof left);
            assert_int_not_equal(verdict, DAMAGED);
            if (written & 1 || (written && i % 2 == 0))
                assert_int_equal(verdict, TORN);
            if (!written && i < 3)
                assert_int_equal(verdict, CLEAN);
        }
        free_log_snapshots(&w);
    }
}

static enum verdict read_with_flipped_bit(const struct write *w, size_t at)
{
    uint8_t byte = w->after[LAST + at] ^ 2;
    return read_patched_log(w, LAST + at, &byte, 1);
}

static void a_flipped_bit_is_never_ignored(void **state)
{
    for (uint64_t round = 1; round <= 2; round++) {
        struct write w = build_log_capturing_last_write(*state, round, 10, 50);
        for (size_t at = 0; at <= WAL_HEAD_BYTES; at++)
            if (at != 5) /* a length of two sectors */
                assert_int_equal(read_with_flipped_bit(&w, at), DAMAGED);
        free_log_snapshots(&w);
        w = build_log_capturing_last_write(*state, round, 10, 3 * SECTOR);
        assert_int_equal(read_with_flipped_bit(&w, 2 * SECTOR), round == 1 ? DAMAGED : TORN);
        free_log_snapshots(&w);
    }
}

static void zeroed_sectors_are_reported_as_torn_or_damaged(void **state)
{
    uint8_t *zeros = calloc(1, WAL_BYTES);
    for (uint64_t round = 1; round <= 2; round++) {
        struct write w = build_log_capturing_last_write(*state, round, 10, 50);
        assert_int_equal(read_patched_log(&w, LAST, zeros, SECTOR), round == 1 ? DAMAGED : TORN);
        assert_int_equal(read_patched_log(&w, LAST, zeros, 128u << 10), DAMAGED);
        assert_int_equal(read_patched_log(&w, LAST, zeros, WAL_BYTES - LAST), DAMAGED);
        free_log_snapshots(&w);
    }
    free(zeros);
}

/* ---- at random, beside the engine in memory ---- */

#define KEYS 200

static void apply_random_change_to_both(struct engine *e, struct engine *model, unsigned *seed)
{
    static uint8_t bytes[40000];
    uint8_t number = (uint8_t)(rand_r(seed) % KEYS);
    enum table table = number % 2 ? TABLE_JOB : TABLE_DONE;
    struct slice key = slice_of(&number, 1);
    struct slice value = slice_of(bytes, (size_t)rand_r(seed) % (number < 20 ? sizeof bytes : 99));
    enum put_mode mode = rand_r(seed) % 4 ? PUT_SET : PUT_NEW;
    bytes[0]++;
    if (rand_r(seed) % 3)
        assert_int_equal(engine_put(e, table, key, value, mode),
                         engine_put(model, table, key, value, mode));
    else
        assert_int_equal(engine_del(e, table, key), engine_del(model, table, key));
}

static void assert_same_rows(struct engine *e, struct engine *model)
{
    for (uint8_t number = 0; number < KEYS; number++) {
        enum table table = number % 2 ? TABLE_JOB : TABLE_DONE;
        struct slice key = slice_of(&number, 1), got, expected;
        int error = engine_get(model, table, key, &expected);
        assert_int_equal(engine_get(e, table, key, &got), error);
        assert_true(error || slice_eq(got, expected));
    }
}

static void run_random_transaction(struct engine *e, struct engine *model, unsigned *seed)
{
    struct room room;
    assert_int_equal(engine_room(e, 0, &room), 0);
    assert_int_equal(engine_begin(e) | engine_begin(model), 0);
    assert_same_rows(e, model);
    for (int n = rand_r(seed) % 4 * (rand_r(seed) % 12); n > 0; n--)
        apply_random_change_to_both(e, model, seed);
    if (rand_r(seed) % 8 == 0) /* in case it is a write-back */
        engine_fault(e->copy, FAULT_COMMIT, 1, 1, MUSTER_ENOSPACE);
    write_error = rand_r(seed) % 20 ? 0 : ENOSPC;
    if (rand_r(seed) % 4 && engine_commit(e) == 0) {
        assert_int_equal(engine_commit(model), 0);
    } else {
        engine_abort(e);
        engine_abort(model);
    }
    write_error = 0;
    engine_fault(e->copy, FAULT_COMMIT, 0, 0, 0);
}

static void random_transactions_match_a_model_across_crashes(void **state)
{
    struct fixture *fx = *state;
    struct engine *model, *lmdb;
    unsigned seed = 1;
    assert_int_equal(engine_mem(&model, 0), 0);
    store_close(&fx->store);
    for (int life = 0; life < 12; life++) {
        if (wal_open_and_recover_lmdb(&lmdb, &fx->options, fx->why, sizeof fx->why) != 0)
            fail_msg("%s", fx->why);
        struct engine *e = wal_wrap_engine(lmdb, &fx->options, fx->why, sizeof fx->why);
        for (int n = 0; n < 100; n++) {
            run_random_transaction(e, model, &seed);
            if (rand_r(&seed) % 50 == 0)
                assert_int_equal(wal_write_back(e), 0);
            if (rand_r(&seed) % 30 == 0 && wal_deadline(e) != UINT64_MAX)
                assert_int_equal(wal_end_round(e), 0);
        }
        engine_destroy(e);
    }
    assert_true(syncs > 500);
    engine_destroy(model);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, fixture_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(only_small_commits_are_logged),
        TEST(only_logged_changes_have_a_deadline),
        TEST(a_failed_sync_is_final),
        TEST(a_refused_write_is_not_final),
        TEST(the_log_is_unused_when_space_is_short),
        TEST(a_damaged_record_is_not_taken_for_the_end_of_the_log),
        TEST(random_transactions_match_a_model_across_crashes),
        TEST(a_log_without_its_store_is_refused),
        TEST(a_torn_write_is_never_damage),
        TEST(a_flipped_bit_is_never_ignored),
        TEST(zeroed_sectors_are_reported_as_torn_or_damaged),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
