/* test_damage.c: a data file with flipped bits: what comes back is right, or the store says that it
 * is damaged. Nothing crashes, and no record is wrong. Each case runs in a child of its own. */
#include "tests/unit/broker/store/fixture.h"

#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "broker/store/lmdb/lmdb_check.h"
#include "proto/base/rng.h"

enum verdict { GOOD, DAMAGED, WRONG };

/* Every job is "job" and its place; some are retried, so that every table has rows. */
static void fill(struct fixture *fx)
{
    fx_lane(fx, 1, "default", "mail");
    for (int i = 0; i < 20; i++) {
        struct op *op = fx_submit(fx, 1, 50, "job");
        fx_session(op, (uint8_t)i, 1, 0);
        uint64_t first = op->submit.first_id;
        fx_commit(fx);
        for (uint64_t n = 0; n < 10; n++) {
            struct job_head head = {.id = first + n * 256,
                                    .seq = first + n * 256,
                                    .created_ms = fx->wall_ms,
                                    .due_ms = fx->wall_ms,
                                    .lane = 1,
                                    .run = 2,
                                    .failures = 1,
                                    .attempts = 1,
                                    .priority = PRIORITY_DEFAULT,
                                    .state = n < 5 ? JOB_SCHEDULED : JOB_PARKED};
            static struct attempt a = {.number = 1, .run = 1, .outcome = ATTEMPT_FAILED};
            fx_update(fx, &head)->update.attempt = &a;
        }
        for (uint64_t n = 10; n < 30; n++)
            fx_end(fx, first + n * 256, 1, JOB_COMPLETED);
        fx_commit(fx);
    }
    fx_schedules(fx);
}

static bool is_damage(int error)
{
    return error == MUSTER_EDAMAGED || error == MUSTER_ENEWER;
}

/* Reads all that can be read, then works on it. */
static enum verdict use(struct fixture *fx)
{
    uint64_t after = 0;
    char why[256];
    int error = store_open_lmdb(&fx->store, &fx->options, why, sizeof(why));
    if (error)
        return is_damage(error) ? DAMAGED : WRONG;
    error = fx_try_verify(fx);
    if (error)
        return is_damage(error) ? DAMAGED : WRONG;
    for (bool more = true; more;) {
        struct op *op = fx_op(fx, OP_LIST);
        op->list.state = -1;
        op->list.after = after;
        op->list.limit = 300;
        error = fx_try_commit(fx);
        if (error)
            return is_damage(error) ? DAMAGED : WRONG;
        for (uint32_t i = 0; i < op->list.count; i++) {
            const struct job_view *v = &op->list.views[i];
            if (v->args.len && !key_starts(v->args, "job", 3))
                return WRONG;
        }
        after = op->list.last;
        more = op->list.more;
    }
    struct op *op = fx_submit(fx, 1, 50, "job");
    uint64_t first = op->submit.first_id;
    for (uint64_t n = 0; n < 50; n++)
        fx_end(fx, first + n * 256, 1, JOB_COMPLETED);
    error = fx_try_commit(fx);
    return error == 0 ? GOOD : (is_damage(error) ? DAMAGED : WRONG);
}

static int status_of_child(struct fixture *fx)
{
    fflush(NULL);
    pid_t pid = fork();
    assert_true(pid >= 0);
    if (pid == 0) {
        int null = open("/dev/null", O_WRONLY);
        if (!getenv("MUSTER_TEST_VERBOSE"))
            dup2(null, 2);
        _exit((int)use(fx));
    }
    int status;
    assert_int_equal(waitpid(pid, &status, 0), pid);
    return status;
}

static size_t used_bytes(struct fixture *fx)
{
    struct room room = {0};
    assert_int_equal(engine_room(fx->engine, 0, &room), 0);
    return (size_t)room.used;
}

static void flipped_bits_are_found_or_harmless(void **state)
{
    struct fixture *fx = *state;
    char path[128];
    struct rng rng = {7};
    snprintf(path, sizeof(path), "%s/data.mdb", fx->dir);
    fill(fx);
    size_t size, used = used_bytes(fx);
    store_close(&fx->store);
    uint8_t *good = fx_read_file(path, &size), *bytes = calloc(1, size);
    fx_write_file(path, good, used);
    assert_int_equal(WEXITSTATUS(status_of_child(fx)), GOOD);
    const char *wanted = getenv("MUSTER_TEST_ROUNDS");
    int found = 0, rounds = wanted ? (int)strtol(wanted, NULL, 10) : 150;
    for (int round = 0; round < rounds; round++) {
        memcpy(bytes, good, used);
        size_t at = (size_t)rng_below(&rng, used);
        if (round % 2) /* in the first bytes of a page: what LMDB trusts */
            at = at / 4096 * 4096 + (size_t)rng_below(&rng, 200);
        unsigned bit = (unsigned)rng_below(&rng, 8);
        bytes[at] ^= (uint8_t)(1u << bit);
        fx_write_file(path, bytes, used);
        int status = status_of_child(fx);
        if (!WIFEXITED(status) || WEXITSTATUS(status) > DAMAGED)
            fail_msg("byte %zu (page %zu + %zu) bit %u: status %x", at, at / 4096, at % 4096, bit,
                     (unsigned)status);
        found += WEXITSTATUS(status) == DAMAGED;
    }
    print_message("%d of %d flips found, %zu pages\n", found, rounds, used / 4096);
    assert_true(found > rounds / 8);
    free(good);
    free(bytes);
}

static void a_cut_file_is_damaged(void **state)
{
    struct fixture *fx = *state;
    char path[128];
    snprintf(path, sizeof(path), "%s/data.mdb", fx->dir);
    fill(fx);
    size_t used = used_bytes(fx);
    store_close(&fx->store);
    for (size_t left = used - 1; left > 0; left = left * 2 / 3) {
        assert_int_equal(truncate(path, (off_t)left), 0);
        assert_int_equal(store_open_lmdb(&fx->store, &fx->options, fx->why, sizeof(fx->why)),
                         MUSTER_EDAMAGED);
        assert_non_null(strstr(fx->why, "damaged"));
    }
}

/* ---- each field of LMDB's layout ---- */

enum part {
    META_0,
    META_1,
    NEWER_META,
    TREE_NODE, /* of the table "job", in the main tree */
    TREE,      /* its value */
    EMPTY_TREE,
    BRANCH, /* its root */
    BRANCH_NODE_0,
    BRANCH_NODE_1,
    LEAF, /* the first */
    LARGE_NODE,
    SMALL_NODE,
    LARGE_PAGE,
    FREE_NODE,
    PARTS
};

static const struct wrong_field {
    enum part part;
    unsigned offset, bytes;
    enum { SET, ADD } change;
    int64_t value;
    const char *fault;
} wrong_fields[] = {
    {META_0, 16, 4, ADD, 1, "not a meta page"},
    {META_1, 0, 8, SET, 0, "not a meta page"},
    {META_1, 10, 2, SET, 2, "not a meta page"},
    {META_0, 40, 4, SET, 256, "page size is invalid"},
    {META_0, 40, 4, SET, 1 << 17, "page size is invalid"},
    {META_0, 40, 4, ADD, -1, "page size is invalid"},
    {META_1, 40, 4, SET, 512, "meta pages are inconsistent"},
    {NEWER_META, 144, 8, ADD, 2, "meta pages are inconsistent"},
    {NEWER_META, 144, 8, ADD, 1, "its transaction ID is invalid"},
    {NEWER_META, 136, 8, ADD, 1, "the file is truncated"},
    {TREE_NODE, 0, 4, ADD, -2, "unknown type"},
    {TREE_NODE, 4, 2, SET, 0, "unknown type"},
    {TREE, 4, 2, SET, 4, "root of a tree is invalid"},
    {TREE, 6, 2, SET, 0, "root of a tree is invalid"},
    {TREE, 6, 2, SET, 33, "root of a tree is invalid"},
    {TREE, 6, 2, ADD, 1, "wrong page number or type"},
    {TREE, 8, 8, ADD, 1, "size of a tree is incorrect"},
    {TREE, 16, 8, ADD, 1, "size of a tree is incorrect"},
    {TREE, 24, 8, ADD, 1, "size of a tree is incorrect"},
    {TREE, 32, 8, ADD, 1, "size of a tree is incorrect"},
    {TREE, 40, 8, SET, -1, "an empty tree has rows"},
    {EMPTY_TREE, 32, 8, SET, 1, "an empty tree has rows"},
    {BRANCH, 18, 2, SET, 16, "offset is out of bounds"},
    {BRANCH_NODE_0, 0, 4, SET, 1, "reference is out of range"},
    {BRANCH_NODE_1, 4, 2, SET, 1, "reference is out of range"},
    {LEAF, 0, 8, ADD, 1, "wrong page number or type"},
    {LEAF, 12, 2, SET, 16, "bounds are invalid"},
    {LEAF, 12, 2, ADD, 1, "bounds are invalid"},
    {LEAF, 14, 2, SET, 16, "bounds are invalid"},
    {LEAF, 14, 2, SET, 0xfffe, "bounds are invalid"},
    {LEAF, 16, 2, ADD, 1, "offset is out of bounds"},
    {LEAF, 16, 2, SET, 0xfffe, "offset is out of bounds"},
    {LARGE_NODE, 16, 8, SET, 0, "reference is out of range"},
    {SMALL_NODE, 0, 4, SET, 1 << 16, "a row is longer than its page"},
    {SMALL_NODE, 0, 4, ADD, -2, "do not match the page header"},
    {SMALL_NODE, 4, 2, SET, 4, "unknown type"},
    {SMALL_NODE, 6, 2, SET, 0xffff, "a key is longer than its page"},
    {SMALL_NODE, 6, 2, SET, 0, "keys are out of order"},
    {SMALL_NODE, 15, 1, ADD, -1, "keys are out of order"},
    {SMALL_NODE, 8, 1, SET, 1, "keys are out of order"},
    {LARGE_PAGE, 0, 8, ADD, 1, "header of a large value"},
    {LARGE_PAGE, 10, 2, SET, 2, "header of a large value"},
    {LARGE_PAGE, 12, 4, ADD, 1, "header of a large value"},
    {FREE_NODE, 6, 2, SET, 4, "a key is longer than its page"},
    {FREE_NODE, 0, 4, SET, 4, "free pages is truncated"},
    {FREE_NODE, 16, 8, ADD, 1000, "free pages is truncated"},
    {FREE_NODE, 32, 8, SET, 1 << 20, "free pages is out of order"},
};

static uint64_t number_at(const uint8_t *at, unsigned bytes)
{
    uint64_t number = 0;
    memcpy(&number, at, bytes);
    return number;
}

static uint8_t *node_of(uint8_t *page, size_t index)
{
    return page + number_at(page + 16 + 2 * index, 2);
}

static uint8_t *node_named(uint8_t *page, const char *name)
{
    for (size_t i = 0;; i++) {
        assert_true(16 + 2 * i < number_at(page + 12, 2));
        uint8_t *node = node_of(page, i);
        if (slice_is(slice_of(node + 8, number_at(node + 6, 2)), name))
            return node;
    }
}

static void find_parts(uint8_t *file, uint8_t *ret[PARTS])
{
    size_t page = number_at(file + 40, 4);
    ret[META_0] = file;
    ret[META_1] = file + page;
    ret[NEWER_META] = ret[number_at(file + page + 144, 8) > number_at(file + 144, 8)];
    uint8_t *trees = file + page * number_at(ret[NEWER_META] + 128, 8);
    ret[EMPTY_TREE] = node_named(trees, "due") + 8 + strlen("due");
    ret[TREE_NODE] = node_named(trees, "job");
    ret[TREE] = ret[TREE_NODE] + 8 + strlen("job");
    ret[BRANCH] = file + page * number_at(ret[TREE] + 40, 8);
    ret[BRANCH_NODE_0] = node_of(ret[BRANCH], 0);
    ret[BRANCH_NODE_1] = node_of(ret[BRANCH], 1);
    ret[LEAF] = file + page * number_at(ret[BRANCH_NODE_0], 4);
    ret[LARGE_NODE] = node_of(ret[LEAF], 0);
    ret[SMALL_NODE] = node_of(ret[LEAF], 1);
    ret[LARGE_PAGE] = file + page * number_at(ret[LARGE_NODE] + 16, 8);
    ret[FREE_NODE] = node_of(file + page * number_at(ret[NEWER_META] + 80, 8), 0);
}

/* The table "job" gets two levels, and a first row with pages of its own. */
static void fill_tree(struct fixture *fx)
{
    static const uint8_t zeros[1 << 16];
    struct key k;
    fx_lane(fx, 1, "default", "mail");
    assert_int_equal(engine_begin(fx->engine), 0);
    for (uint64_t id = 1; id <= 100; id++) {
        struct slice value = slice_of(zeros, id == 1 ? sizeof zeros : 500);
        assert_int_equal(engine_put(fx->engine, TABLE_JOB, key_u64(&k, id), value, PUT_NEW), 0);
    }
    assert_int_equal(engine_commit(fx->engine), 0);
}

static void expect_fault(struct fixture *fx, const char *path, const char *fault)
{
    int error = lmdb_check(path, UINT64_MAX, fx->why, sizeof fx->why);
    if (error != MUSTER_EDAMAGED || !strstr(fx->why, fault))
        fail_msg("expected \"%s\", got: %s", fault, error ? fx->why : "no error");
}

static void each_wrong_field_is_named(void **state)
{
    struct fixture *fx = *state;
    uint8_t *parts[PARTS];
    char path[128];
    snprintf(path, sizeof(path), "%s/data.mdb", fx->dir);
    fill_tree(fx);
    store_close(&fx->store);
    size_t size;
    uint8_t *file = fx_read_file(path, &size);
    find_parts(file, parts);
    size = (number_at(parts[NEWER_META] + 136, 8) + 1) * number_at(file + 40, 4);
    fx_write_file(path, file, size);
    assert_int_equal(lmdb_check(path, UINT64_MAX, fx->why, sizeof fx->why), 0);
    for (size_t i = 0; i < sizeof wrong_fields / sizeof wrong_fields[0]; i++) {
        const struct wrong_field *w = &wrong_fields[i];
        uint8_t *at = parts[w->part] + w->offset;
        uint64_t right = number_at(at, w->bytes);
        uint64_t wrong = (w->change == ADD ? right : 0) + (uint64_t)w->value;
        memcpy(at, &wrong, w->bytes);
        fx_write_file(path, file, size);
        expect_fault(fx, path, w->fault);
        memcpy(at, &right, w->bytes);
    }
    memcpy(parts[BRANCH_NODE_1], parts[BRANCH_NODE_0], 4);
    fx_write_file(path, file, size);
    expect_fault(fx, path, "a page is used twice");
    /* Beyond the limit, only the meta pages are checked. */
    assert_int_equal(lmdb_check(path, size - 1, fx->why, sizeof fx->why), 0);
    free(file);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(flipped_bits_are_found_or_harmless, fixture_lmdb,
                                        fixture_down),
        cmocka_unit_test_setup_teardown(a_cut_file_is_damaged, fixture_lmdb, fixture_down),
        cmocka_unit_test_setup_teardown(each_wrong_field_is_named, fixture_lmdb, fixture_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
