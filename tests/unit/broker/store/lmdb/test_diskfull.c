/* test_diskfull.c: a filesystem that is really full: a small tmpfs in a namespace of its own.
 * Submits are refused in time, somebody else takes what is left, and still every job can be ended.
 */
#include "tests/unit/broker/store/fixture.h"

#include <fcntl.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mount.h>
#include <sys/wait.h>
#include <unistd.h>

#include "proto/base/rng.h"

#define NO_NAMESPACE 77
#define EACH         64

static bool write_text(const char *path, const char *text)
{
    int fd = open(path, O_WRONLY);
    bool good = fd >= 0 && write(fd, text, strlen(text)) == (ssize_t)strlen(text);
    if (fd >= 0)
        close(fd);
    return good;
}

/* Root may mount in a mount namespace; others are root in a user namespace of their own. */
static bool may_mount(void)
{
    char users[64], groups[64];
    if (geteuid() == 0 && unshare(CLONE_NEWNS) == 0)
        return true;
    snprintf(users, sizeof(users), "0 %u 1", (unsigned)geteuid());
    snprintf(groups, sizeof(groups), "0 %u 1", (unsigned)getegid());
    return unshare(CLONE_NEWUSER | CLONE_NEWNS) == 0 && write_text("/proc/self/uid_map", users) &&
           write_text("/proc/self/setgroups", "deny") && write_text("/proc/self/gid_map", groups);
}

static void enter_small_filesystem(const char *dir)
{
    if (!may_mount() || mount("none", "/", NULL, MS_REC | MS_PRIVATE, NULL) != 0 ||
        mount("none", dir, "tmpfs", 0, "size=40m") != 0)
        _exit(NO_NAMESPACE);
}

/* Somebody else's file. */
static void take_the_rest(const char *dir)
{
    static const char block[65536];
    char path[96];
    snprintf(path, sizeof(path), "%s/somebody-elses", dir);
    int fd = open(path, O_WRONLY | O_CREAT, 0600);
    size_t size = sizeof(block);
    while (size > 0)
        if (write(fd, block, size) <= 0)
            size /= 2;
    close(fd);
}

#define CHECK(condition)                                                                           \
    do {                                                                                           \
        if (!(condition)) {                                                                        \
            fprintf(stderr, "line %d: %s: %s\n", __LINE__, #condition, fx->why);                   \
            _exit(1);                                                                              \
        }                                                                                          \
    } while (0)

/* Keys that lie anywhere among those before them. */
static void add_keys(struct fixture *fx, struct op *op)
{
    static char texts[EACH][17];
    const char *keys[EACH];
    for (uint64_t i = 0; i < EACH; i++) {
        struct rng rng = {op->submit.first_id + i};
        snprintf(texts[i], sizeof(texts[i]), "%016llx", (unsigned long long)rng_u64(&rng));
        keys[i] = texts[i];
    }
    fx_keys(fx, op, keys);
}

static uint32_t fill(struct fixture *fx, uint64_t *ids, uint32_t max, bool keyed)
{
    static char text[400];
    memset(text, 'x', sizeof(text) - 1);
    for (uint32_t n = 0; n < max; n++) {
        struct op *op = fx_submit(fx, 1, EACH, text);
        if (keyed)
            add_keys(fx, op);
        ids[n] = op->submit.first_id;
        CHECK(fx_try_commit(fx) == 0);
        if (op->result == MUSTER_EDISK_RESERVE)
            return n;
        CHECK(op->result == 0);
    }
    return 0;
}

/* Plain jobs complete; those with keys are cancelled by hand, which leaves more behind. */
static void end_one(struct fixture *fx, uint64_t id, bool keyed)
{
    struct end_row *r = fx_end(fx, id, 1, keyed ? JOB_CANCELLED : JOB_COMPLETED);
    r->flags = keyed ? JOB_KEYED | JOB_HAS_ROW : 0;
    r->by_hand = keyed;
}

static void scenario(struct fixture *fx, bool keyed)
{
    static uint64_t ids[4000];
    enter_small_filesystem(fx->dir);
    fx->options.map_bytes = 0;
    fx->options.disk_reserve = 8u << 20;
    CHECK(store_open_lmdb(&fx->store, &fx->options, fx->why, sizeof(fx->why)) == 0);
    fx_lane(fx, 1, "default", "mail");
    uint32_t count = fill(fx, ids, 4000, keyed);
    CHECK(count > 100);
    take_the_rest(fx->dir);
    for (uint32_t n = 0; n < count; n++) {
        for (uint64_t i = 0; i < EACH; i++)
            end_one(fx, ids[n] + i * 256, keyed);
        CHECK(fx_try_commit(fx) == 0);
    }
    struct queue_counters c = fx_counters(fx, "default");
    CHECK((keyed ? c.cancelled : c.completed) == count * EACH);
    /* What was freed inside the file is room again. */
    struct op *op = fx_submit(fx, 1, EACH, "again");
    CHECK(fx_try_commit(fx) == 0);
    CHECK(op->result == 0);
    store_close(&fx->store);
    CHECK(store_open_lmdb(&fx->store, &fx->options, fx->why, sizeof(fx->why)) == 0);
    CHECK(fx_counters(fx, "default").ready == EACH);
    store_close(&fx->store);
    _exit(0);
}

static void ends_on_a_full_disk(struct fixture *fx, bool keyed)
{
    store_close(&fx->store);
    fflush(NULL);
    pid_t pid = fork();
    assert_true(pid >= 0);
    if (pid == 0)
        scenario(fx, keyed);
    int status;
    assert_int_equal(waitpid(pid, &status, 0), pid);
    assert_true(WIFEXITED(status));
    if (WEXITSTATUS(status) == NO_NAMESPACE) {
        print_message("skipped: nothing may be mounted here\n");
        skip();
    }
    assert_int_equal(WEXITSTATUS(status), 0);
}

static void plain_jobs_end_on_a_full_disk(void **state)
{
    ends_on_a_full_disk(*state, false);
}

static void keyed_jobs_end_on_a_full_disk(void **state)
{
    ends_on_a_full_disk(*state, true);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(plain_jobs_end_on_a_full_disk, fixture_lmdb, fixture_down),
        cmocka_unit_test_setup_teardown(keyed_jobs_end_on_a_full_disk, fixture_lmdb, fixture_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
