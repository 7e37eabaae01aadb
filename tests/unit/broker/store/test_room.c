/* test_room.c: the space that is allocated to the data file in advance. It must suffice for the
 * worst case of each commit, and yet grow roughly in step with the jobs, whatever they are like. */
#include "tests/unit/broker/store/fixture.h"

#include <stdio.h>
#include <sys/stat.h>

#include "broker/store/room.h"
#include "proto/base/rng.h"

#define MIB       (1ull << 20)
#define JOBS_MOST 20000

static uint64_t ids[JOBS_MOST];

static uint64_t used_bytes(struct fixture *fx)
{
    struct room room = {0};
    assert_int_equal(engine_room(fx->engine, 0, &room), 0);
    return room.used;
}

/* Commits, and checks that the file has not grown by more than room_needed() predicted. */
static void commit_and_check_growth(struct fixture *fx)
{
    uint64_t before = used_bytes(fx), need = room_needed(fx->store, &fx->b, 1);
    fx_commit(fx);
    for (uint32_t i = 0; i < fx->b->op_count; i++)
        assert_int_equal(fx->b->ops[i].result, 0);
    assert_in_range(used_bytes(fx) - before, 0, need);
}

/* Gives each job a random key, so that the keys' order differs from the jobs'. Another `salt` gives
 * keys that sort between these. */
static void add_random_keys(struct fixture *fx, struct op *op, unsigned len, unsigned salt)
{
    uint32_t count = op->submit.count;
    uint8_t *lengths = batch_alloc(fx->b, (size_t)count * 4);
    char *keys = batch_alloc(fx->b, (size_t)count * len + 1);
    struct rng rng = {salt};
    for (uint32_t i = 0; i < count; i++) {
        struct enc e = {lengths + (size_t)i * 4};
        enc_u32(&e, len);
        snprintf(keys + (size_t)i * len, len + 1, "%016llx%0*u", (unsigned long long)rng_u64(&rng),
                 (int)len - 16, i);
    }
    op->submit.key_lengths = slice_of(lengths, (size_t)count * 4);
    op->submit.keys = slice_of(keys, (size_t)count * len);
}

static void commit_two_keyed_submits(struct fixture *fx, uint32_t count, unsigned len)
{
    for (unsigned salt = 1; salt <= 2; salt++) {
        struct op *op = fx_submit(fx, 1, count, "a");
        add_random_keys(fx, op, len, salt);
        for (uint32_t i = 0; i < count; i++)
            ids[i] = op->submit.first_id + i * 256;
        commit_and_check_growth(fx);
    }
}

static void submit_short_keys(struct fixture *fx)
{
    commit_two_keyed_submits(fx, JOBS_MOST, 24);
}

static void submit_long_keys(struct fixture *fx)
{
    commit_two_keyed_submits(fx, 5000, KEY_MAX_BYTES);
}

static void submit_delayed_jobs(struct fixture *fx)
{
    struct op *op = fx_submit(fx, 1, JOBS_MOST, "a");
    op->submit.state = JOB_SCHEDULED;
    op->submit.due_ms = fx->wall_ms + 1000;
    commit_and_check_growth(fx);
}

static void submit_large_args(struct fixture *fx)
{
    static char text[20000];
    memset(text, 'x', sizeof(text) - 1);
    struct op *op = fx_submit(fx, 1, 1000, text);
    add_random_keys(fx, op, 24, 1);
    commit_and_check_growth(fx);
}

static void submit_to_many_lanes(struct fixture *fx)
{
    char kind[16];
    for (uint32_t lane = 2; lane < 3000; lane++) {
        snprintf(kind, sizeof(kind), "kind%u", lane);
        struct op *op = fx_op(fx, OP_LANE);
        op->lane.lane = lane;
        op->lane.queue = slice_str("default");
        op->lane.kind = batch_copy(fx->b, slice_str(kind));
        add_random_keys(fx, fx_submit(fx, lane, 1, "a"), 24, lane);
    }
    commit_and_check_growth(fx);
}

static void submit_and_retry_many(struct fixture *fx)
{
    commit_two_keyed_submits(fx, 5000, 24);
    for (uint32_t i = 0; i < 5000; i++) {
        struct job_head head = {.id = ids[i],
                                .seq = ids[i],
                                .created_ms = fx->wall_ms,
                                .due_ms = fx->wall_ms + i * 7919 % 5000,
                                .lane = 1,
                                .run = 2,
                                .failures = 1,
                                .attempts = 1,
                                .flags = JOB_KEYED | JOB_HAS_ROW,
                                .priority = PRIORITY_DEFAULT,
                                .state = JOB_SCHEDULED};
        struct attempt *a = batch_alloc(fx->b, sizeof(*a));
        *a = (struct attempt){.number = 1, .run = 1, .message = slice_str("it failed")};
        fx_update(fx, &head)->update.attempt = a;
    }
    commit_and_check_growth(fx);
}

static void submit_and_cancel_many(struct fixture *fx)
{
    commit_two_keyed_submits(fx, JOBS_MOST, 24);
    for (uint32_t i = 0; i < JOBS_MOST; i++) {
        struct end_row *r = fx_end(fx, ids[i], 1, JOB_CANCELLED);
        r->flags = JOB_KEYED | JOB_HAS_ROW;
        r->by_hand = true;
    }
    commit_and_check_growth(fx);
}

/* The history keeps the jobs' args, and has to write them again together with the log. */
static void add_logs_to_cancelled_jobs(struct fixture *fx)
{
    static char text[MIB];
    struct attempt last = {.number = 1, .run = 1, .outcome = ATTEMPT_CANCELLED, .exit_status = -1};
    memset(text, 'x', sizeof(text) - 1);
    fx->options.retain_args = 2 * MIB;
    fx_reopen(fx);
    uint64_t first = fx_submit(fx, 1, 20, text)->submit.first_id;
    fx_commit(fx);
    for (uint32_t i = 0; i < 20; i++) {
        struct end_row *r = fx_end(fx, first + i * 256, 1, JOB_CANCELLED);
        r->by_hand = r->ran = true;
        r->attempt = &last;
    }
    fx_commit(fx);
    for (uint32_t i = 0; i < 20; i++) {
        struct op *op = fx_op(fx, OP_STOPPED);
        op->stopped.id = first + i * 256;
        op->stopped.run = 1;
        op->stopped.log = slice_str("stopping");
    }
    commit_and_check_growth(fx);
}

static void write_many_steps(struct fixture *fx)
{
    static char message[1024], name[STEP_NAME_MAX_BYTES + 1];
    memset(message, 'm', sizeof message);
    uint64_t first = fx_submit(fx, 1, 5, "a")->submit.first_id;
    for (uint32_t job = 0; job < 5; job++) {
        for (int i = 0; i < STEPS_MAX; i++) {
            snprintf(name, sizeof name, "%0*d", STEP_NAME_MAX_BYTES, i * 7919 % STEPS_MAX);
            fx_step(fx, &(struct step_request){.id = first + job * ID_STEP,
                                               .run = 1,
                                               .name = slice_str(name),
                                               .message = slice_of(message, sizeof message)});
        }
        commit_and_check_growth(fx);
    }
}

static void make_small_commits(struct fixture *fx)
{
    for (unsigned i = 1; i <= 200; i++) {
        add_random_keys(fx, fx_submit(fx, 1, 1, "a"), 24, i);
        commit_and_check_growth(fx);
    }
}

static void the_file_grows_as_the_jobs_do(void **state)
{
    static const struct {
        const char *name;
        void (*work)(struct fixture *);
    } rows[] = {{"short keys", submit_short_keys},       {"long keys", submit_long_keys},
                {"delayed", submit_delayed_jobs},        {"large args", submit_large_args},
                {"many lanes", submit_to_many_lanes},    {"retries", submit_and_retry_many},
                {"bulk cancel", submit_and_cancel_many}, {"late logs", add_logs_to_cancelled_jobs},
                {"small commits", make_small_commits},   {"many steps", write_many_steps}};
    char path[96];
    (void)state;
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        void *one;
        struct stat st;
        fixture_lmdb(&one);
        struct fixture *fx = one;
        fx_lane(fx, 1, "default", "mail");
        rows[i].work(fx);
        snprintf(path, sizeof(path), "%s/data.mdb", fx->dir);
        assert_int_equal(stat(path, &st), 0);
        uint64_t data = used_bytes(fx), size = (uint64_t)st.st_size;
        print_message("%-13s %3llu MiB used, %3llu MiB in the file\n", rows[i].name,
                      (unsigned long long)(data / MIB), (unsigned long long)(size / MIB));
        assert_in_range(size, data, 3 * data + 32 * MIB);
        fixture_down(&one);
    }
}

/* Otherwise a disk that is two thirds free would count as full. */
static void changing_many_jobs_needs_less_than_the_whole_store(void **state)
{
    static char text[2100]; /* enough for a page of its own */
    struct fixture *fx = *state;
    memset(text, 'x', sizeof(text) - 1);
    fx_lane(fx, 1, "default", "mail");
    uint64_t first = fx_submit(fx, 1, JOBS_MOST, text)->submit.first_id;
    fx_commit(fx);
    for (uint32_t i = 0; i < JOBS_MOST; i += 5) {
        struct job_head head = fx_failed_head(fx, first + i * ID_STEP, JOB_SCHEDULED);
        fx_update(fx, &head);
    }
    assert_in_range(room_needed(fx->store, &fx->b, 1), 0, used_bytes(fx));
    commit_and_check_growth(fx);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_file_grows_as_the_jobs_do),
        cmocka_unit_test_setup_teardown(changing_many_jobs_needs_less_than_the_whole_store,
                                        fixture_lmdb, fixture_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
