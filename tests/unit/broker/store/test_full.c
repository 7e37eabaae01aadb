/* test_full.c: a disk that is full, or nearly; and what is fatal. */
#include "broker/store/lmdb/lmdb_engine.h"
#include "tests/lib/store_mem.h"
#include "tests/unit/broker/store/fixture.h"

#include <stdio.h>
#include <sys/stat.h>

static int submit_result(struct fixture *fx, const char *prefix)
{
    struct op *op = fx_submit(fx, 1, 1, prefix);
    fx_commit(fx);
    return op->result;
}

/* A group with everything in it, so that each sort of operation is undone and done again. */
static void mixed_group(struct fixture *fx, uint64_t done, uint64_t retried)
{
    struct op *op = fx_submit(fx, 1, 1, "new");
    fx_session(op, 7, 1, 0);
    fx_end(fx, done, 1, JOB_COMPLETED);
    struct job_head head = fx_failed_head(fx, retried, JOB_SCHEDULED);
    op = fx_update(fx, &head);
    op->update.wants_args = true;
    op->update.cause = CAUSE_FAILED;
    op = fx_op(fx, OP_PAGE);
    op->page.lane = 1;
    op->page.priority = PRIORITY_DEFAULT;
    op->page.max_rows = 10;
    op->page.max_bytes = UINT32_MAX;
    op = fx_op(fx, OP_LIST);
    op->list.state = -1;
    op->list.limit = 10;
    fx_op(fx, OP_QUEUES);
    op = fx_op(fx, OP_JOBS);
    op->jobs.ids = batch_alloc(fx->b, sizeof(uint64_t));
    memcpy((void *)(uintptr_t)op->jobs.ids, &done, sizeof(done));
    op->jobs.count = 1;
    op = fx_op(fx, OP_DUE);
    op->due.max_rows = 10;
}

static void full_at(struct fixture *fx, enum fault_point point, uint32_t after)
{
    fx_lane(fx, 1, "default", "mail");
    uint64_t first = fx_submit(fx, 1, 3, "a")->submit.first_id;
    fx_commit(fx);
    mixed_group(fx, first, first + 256);
    engine_fault(fx->engine, point, after, 1, MUSTER_ENOSPACE);
    fx_commit(fx);
    const struct op *ops = fx->b->ops;
    assert_int_equal(fx->engine->faults[point].after, 0);
    assert_int_equal(ops[0].result, MUSTER_ENOSPACE);
    assert_int_equal(ops[2].result, 0);
    assert_true(text_is(ops[2].update.record->args, "a1"));
    assert_int_equal(ops[3].page.count, 1);
    assert_int_equal(ops[3].page.records[0].head.id, first + 512);
    assert_int_equal(ops[4].list.count, 3);
    assert_int_equal(ops[5].queues.infos[0].counters.completed, 1);
    assert_int_equal(ops[5].queues.infos[0].counters.submitted, 3);
    assert_int_equal(ops[6].jobs.views[0].head.state, JOB_COMPLETED);
    assert_int_equal(ops[7].due.count, 1);
    fx_reopen(fx);
    struct queue_counters c = fx_counters(fx, "default");
    assert_int_equal(c.submitted, 3);
    assert_int_equal(c.completed, 1);
    assert_int_equal(c.failed, 1);
    assert_int_equal(c.ready, 1);
    assert_int_equal(c.scheduled, 1);
    assert_int_equal(fx_rows(fx, TABLE_SUBMITTED), 0);
    fx_verify(fx);
    assert_int_equal(submit_result(fx, "later"), 0);
}

static void full_in_a_commit(void **state)
{
    full_at(*state, FAULT_COMMIT, 1);
}

static void full_in_the_first_write(void **state)
{
    full_at(*state, FAULT_PUT, 1);
}

static void full_in_a_later_write(void **state)
{
    full_at(*state, FAULT_PUT, 6);
}

static void full_for_good_is_fatal(void **state)
{
    struct fixture *fx = *state;
    fx_lane(fx, 1, "default", "mail");
    uint64_t first = fx_submit(fx, 1, 3, "a")->submit.first_id;
    fx_commit(fx);
    mixed_group(fx, first, first + 256);
    engine_fault(fx->engine, FAULT_COMMIT, 1, UINT32_MAX, MUSTER_ENOSPACE);
    assert_int_equal(fx_try_commit(fx), MUSTER_ENOSPACE);
    for (uint32_t i = 0; i < fx->b->op_count; i++)
        assert_null(fx->b->ops[i].memory);
    fx_op(fx, OP_QUEUES);
    assert_int_equal(fx_try_commit(fx), MUSTER_EIO);
    engine_fault(fx->engine, FAULT_COMMIT, 0, 0, 0);
    fx_reopen(fx); /* a fresh start finds what was there before */
    assert_int_equal(fx_counters(fx, "default").ready, 3);
    assert_int_equal(fx_counters(fx, "default").completed, 0);
}

static off_t data_size(const struct fixture *fx)
{
    char path[96];
    struct stat st;
    snprintf(path, sizeof(path), "%s/data.mdb", fx->dir);
    assert_int_equal(stat(path, &st), 0);
    return st.st_size;
}

/* Where what is written again takes a new block, space is missing also without submits: what the
 * file has ahead is given back, step by step. */
static void the_tail_is_released(void **state)
{
    struct fixture *fx = *state;
    struct store_options options = fx->options;
    options.map_bytes = 0;
    options.disk_reserve = 64u << 20;
    fx_reopen_with(fx, &options);
    fx_lane(fx, 1, "default", "mail");
    uint64_t first = fx_submit(fx, 1, 3, "a")->submit.first_id;
    fx_commit(fx);
    off_t before = data_size(fx);
    fx_end(fx, first, 1, JOB_COMPLETED);
    engine_fault(fx->engine, FAULT_COMMIT, 1, 3, MUSTER_ENOSPACE);
    fx_commit(fx);
    assert_true(data_size(fx) <= before - (32 << 20));
    assert_int_equal(fx_counters(fx, "default").completed, 1);
    engine_fault(fx->engine, FAULT_COMMIT, 1, 1, MUSTER_ENOSPACE);
    struct boot boot = fx_boot(fx);
    boot_free(&boot);
    fx_reopen(fx);
    assert_int_equal(fx_counters(fx, "default").completed, 1);
    fx_verify(fx);
}

static void a_failed_write_is_fatal(void **state)
{
    struct fixture *fx = *state;
    fx_lane(fx, 1, "default", "mail");
    for (int point = FAULT_PUT; point <= FAULT_COMMIT; point++) {
        fx_submit(fx, 1, 1, "a");
        engine_fault(fx->engine, (enum fault_point)point, 1, 1, MUSTER_EIO);
        assert_int_equal(fx_try_commit(fx), MUSTER_EIO);
        assert_true(fx->why[0]);
        fx_op(fx, OP_QUEUES);
        assert_int_equal(fx_try_commit(fx), MUSTER_EIO);
        fx_reopen(fx);
        assert_int_equal(fx_rows(fx, TABLE_READY), 0);
    }
}

static void below_the_reserve_ends_go_on(void **state)
{
    struct fixture *fx = *state;
    fx_lane(fx, 1, "default", "mail");
    uint64_t first = fx_submit(fx, 1, 3, "a")->submit.first_id;
    fx_commit(fx);
    engine_fault(fx->engine, FAULT_ROOM, 1, 2, MUSTER_ENOSPACE);
    assert_int_equal(submit_result(fx, "b"), MUSTER_EDISK_RESERVE);
    fx_end(fx, first, 1, JOB_COMPLETED);
    fx_commit(fx);
    assert_int_equal(fx_counters(fx, "default").completed, 1);
    assert_int_equal(submit_result(fx, "b"), 0);
}

/* What is free but kept for completions is not for submits. */
static void the_reserve_is_kept(void **state)
{
    struct fixture *fx = *state;
    fx_lane(fx, 1, "default", "mail");
    fx->store->options.disk_reserve = UINT64_MAX / 2;
    assert_int_equal(submit_result(fx, "b"), MUSTER_EDISK_RESERVE);
    fx->store->options.disk_reserve = 0;
    assert_int_equal(submit_result(fx, "b"), 0);
}

#define FILLING 128 /* jobs a commit */

/* A real bound: a small map (LMDB) or capacity (memory). */
static void make_small(struct fixture *fx)
{
    struct store_options options = fx->options;
    options.map_bytes = 12u << 20;
    options.disk_reserve = 4u << 20;
    if (!fx->lmdb) { /* its capacity is set when it is made */
        engine_destroy(store_detach(&fx->store));
        fx->engine = NULL;
        fx->options = options;
        assert_int_equal(engine_mem(&fx->engine, options.map_bytes), 0);
        assert_int_equal(
            store_open_engine(&fx->store, fx->engine, &options, fx->why, sizeof(fx->why)), 0);
    } else {
        fx_reopen_with(fx, &options);
    }
    fx_lane(fx, 1, "default", "mail");
}

static void a_full_store_drains(void **state)
{
    struct fixture *fx = *state;
    make_small(fx);
    static uint64_t ids[20000];
    uint32_t count = 0;
    for (;;) {
        struct op *op =
            fx_submit(fx, 1, FILLING, "a payload of some length, so that it fills sooner ");
        ids[count] = op->submit.first_id;
        fx_commit(fx);
        if (op->result) {
            assert_int_equal(op->result, MUSTER_EDISK_RESERVE);
            break;
        }
        assert_true(++count < 20000);
    }
    assert_true(count > 50);
    for (uint32_t i = 0; i < count; i++) {
        for (uint64_t n = 0; n < FILLING; n++)
            fx_end(fx, ids[i] + n * 256, 1, JOB_COMPLETED)->result = slice_str("ok");
        fx_commit(fx);
    }
    struct queue_counters c = fx_counters(fx, "default");
    assert_int_equal(c.completed, count * FILLING);
    assert_int_equal(c.ready, 0);
    fx->wall_ms += 2 * fx->options.retain_age_ms; /* history goes, and makes room */
    for (int i = 0; i < 200; i++)
        fx_lane(fx, 2, "default", "mail2"), fx_end(fx, 1, 1, JOB_COMPLETED);
    fx_verify(fx);
}

/* Submits a job and completes it with a large result. Returns the submit's result. */
static int run_large(struct fixture *fx, uint64_t *evicted)
{
    static char result[100000];
    struct op *op = fx_submit(fx, 1, 1, "a");
    fx_commit(fx);
    *evicted += fx->b->evicted;
    if (op->result)
        return op->result;
    uint64_t id = op->submit.first_id;
    fx_end(fx, id, 1, JOB_COMPLETED)->result = slice_of(result, sizeof result);
    fx_commit(fx);
    *evicted += fx->b->evicted;
    return 0;
}

static void finished_jobs_give_way(void **state)
{
    struct fixture *fx = *state;
    uint64_t evicted = 0;
    make_small(fx);
    for (int i = 0; i < 130; i++)
        assert_int_equal(run_large(fx, &evicted), 0);
    fx_reopen(fx);
    assert_in_range(fx->store->history.jobs, 30, 80);
    assert_int_equal(fx->store->history.jobs + evicted, 130);
    fx_verify(fx);
}

static void finished_jobs_stay_if_that_would_not_help(void **state)
{
    struct fixture *fx = *state;
    uint64_t evicted = 0;
    make_small(fx);
    assert_int_equal(run_large(fx, &evicted), 0);
    fx->store->options.disk_reserve = 20u << 20;
    assert_int_equal(run_large(fx, &evicted), MUSTER_EDISK_RESERVE);
    assert_int_equal(fx->store->history.jobs, 1);
}

static void a_reader_does_not_cost_all_finished_jobs(void **state)
{
    struct fixture *fx = *state;
    struct engine *reader;
    uint64_t evicted = 0;
    make_small(fx);
    for (int i = 0; i < 55; i++)
        assert_int_equal(run_large(fx, &evicted), 0);
    assert_int_equal(engine_lmdb_reader(&reader, fx->engine, fx->why, sizeof fx->why), 0);
    assert_int_equal(engine_begin(reader), 0);
    for (int refused = 0; refused < 20;)
        refused += run_large(fx, &evicted) != 0;
    assert_in_range(evicted, 1, 20);
    engine_abort(reader);
    engine_destroy(reader);
    for (int i = 0; i < 40; i++)
        assert_int_equal(run_large(fx, &evicted), 0);
}

static void full_between_the_transactions_of_a_commit(void **state)
{
    struct fixture *fx = *state;
    struct store_options options = fx->options;
    options.transaction_bytes = 1;
    fx_reopen_with(fx, &options);
    fx_lane(fx, 1, "default", "mail");
    uint64_t first = fx_submit(fx, 1, 3, "a")->submit.first_id;
    fx_commit(fx);
    fx_submit(fx, 1, 1, "early");
    for (uint64_t i = 0; i < 3; i++) {
        struct job_head head = fx_failed_head(fx, first + i * ID_STEP, JOB_SCHEDULED);
        struct op *op = fx_update(fx, &head);
        op->update.wants_args = true;
        op->update.cause = CAUSE_FAILED;
    }
    fx_submit(fx, 1, 1, "late");
    engine_fault(fx->engine, FAULT_COMMIT, 2, 1, MUSTER_ENOSPACE);
    fx_commit(fx);
    const struct op *ops = fx->b->ops;
    assert_int_equal(ops[0].result, 0);
    assert_true(text_is(ops[1].update.record->args, "a0"));
    assert_true(text_is(ops[2].update.record->args, "a1"));
    assert_int_equal(ops[4].result, MUSTER_ENOSPACE);
    fx_reopen(fx);
    struct queue_counters c = fx_counters(fx, "default");
    assert_int_equal(c.submitted, 4);
    assert_int_equal(c.failed, 3);
    fx_verify(fx);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        BOTH(full_in_a_commit),
        BOTH(full_in_the_first_write),
        BOTH(full_in_a_later_write),
        BOTH(full_between_the_transactions_of_a_commit),
        BOTH(full_for_good_is_fatal),
        BOTH(a_failed_write_is_fatal),
        BOTH(below_the_reserve_ends_go_on),
        BOTH(the_reserve_is_kept),
        BOTH(a_full_store_drains),
        BOTH(finished_jobs_give_way),
        BOTH(finished_jobs_stay_if_that_would_not_help),
        cmocka_unit_test_setup_teardown(a_reader_does_not_cost_all_finished_jobs, fixture_lmdb,
                                        fixture_down),
        cmocka_unit_test_setup_teardown(the_tail_is_released, fixture_lmdb, fixture_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
