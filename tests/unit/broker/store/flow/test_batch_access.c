/* test_batch_access.c: what answers about batches reveal of queues that the asker may not use, and
 * which batch a waiter is said to wait for. */
#include "tests/unit/broker/store/fixture.h"

enum { MINE = 1, THEIRS = 2 }; /* lanes */

static const struct slice my_queue = {(const uint8_t *)"mine", 4};
static const struct access only_mine = {.patterns = &my_queue, .count = 1};

static void add_lanes(struct fixture *fx)
{
    fx_lane(fx, MINE, "mine", "k");
    fx_lane(fx, THEIRS, "theirs", "k");
}

static uint64_t submit_member(struct fixture *fx, uint32_t lane, const char *batch,
                              const char *after)
{
    struct op *op = fx_submit(fx, lane, 1, "job");
    op->submit.spec->batch = slice_str(batch);
    op->submit.spec->after = slice_str(after);
    op->submit.spec->keep_result = *batch != '\0';
    return op->submit.first_id;
}

static void park_job(struct fixture *fx, uint64_t id, uint32_t lane)
{
    struct job_head head = fx_failed_head(fx, id, JOB_PARKED);
    head.lane = lane;
    fx_update(fx, &head);
}

/* The answer is valid until the next operation. */
static const struct job_batch *show_batch(struct fixture *fx, const char *name,
                                          const struct access *access)
{
    struct op *op = fx_op(fx, OP_BATCHES);
    op->access = access;
    op->batches.name = slice_str(name);
    op->batches.state = JOB_BATCH_STATE_COUNT;
    op->batches.limit = 1;
    fx_commit(fx);
    assert_int_equal(op->batches.count, 1);
    return &op->batches.views[0].batch;
}

static void the_failed_job_is_named_only_if_its_queue_is_allowed(void **state)
{
    static const struct {
        const char *batch;
        uint32_t lane;
        uint8_t state; /* JOB_STATE_COUNT: deleted, so that its queue is unknown */
        bool named;
    } cases[] = {
        {"a", MINE, JOB_PARKED, true},       {"b", THEIRS, JOB_PARKED, false},
        {"c", MINE, JOB_CANCELLED, true},    {"d", THEIRS, JOB_CANCELLED, false},
        {"e", MINE, JOB_STATE_COUNT, false},
    };
    struct fixture *fx = *state;
    add_lanes(fx);
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        submit_member(fx, MINE, cases[i].batch, "");
        uint64_t id = submit_member(fx, cases[i].lane, cases[i].batch, "");
        if (cases[i].state == JOB_PARKED)
            park_job(fx, id, cases[i].lane);
        else
            fx_end(fx, id, cases[i].lane, cases[i].state);
        assert_int_equal(show_batch(fx, cases[i].batch, NULL)->failed_job, id);
        assert_int_equal(show_batch(fx, cases[i].batch, &only_mine)->failed_job,
                         cases[i].named ? id : 0);
    }
}

static void awaited_batches_are_named_only_if_their_queue_is_allowed(void **state)
{
    struct fixture *fx = *state;
    add_lanes(fx);
    submit_member(fx, THEIRS, "a", "");
    submit_member(fx, MINE, "b", "");
    submit_member(fx, THEIRS, "c", "");
    submit_member(fx, MINE, "d", "");
    submit_member(fx, MINE, "some", "a,b,c,d");
    submit_member(fx, MINE, "none", "a,c");
    assert_true(text_is(show_batch(fx, "some", NULL)->after, "a,b,c,d"));
    assert_true(text_is(show_batch(fx, "some", &only_mine)->after, "b,d"));
    assert_int_equal(show_batch(fx, "none", &only_mine)->after.len, 0);
}

static void delete_jobs(struct fixture *fx, const uint64_t *ids, uint32_t count,
                        const struct access *access)
{
    struct op *op = fx_op(fx, OP_DELETE);
    uint8_t *column = batch_alloc(fx->b, count * sizeof *ids);
    for (uint32_t i = 0; i < count; i++)
        column_put_u64(column, i, ids[i]);
    op->access = access;
    op->jobs.column = slice_of(column, count * sizeof *ids);
    fx_commit(fx);
}

/* `kept` has a character for each member: its result, or - if that is erased. */
static void expect_results(struct fixture *fx, const char *batch, const char *kept)
{
    struct op *op = fx_op(fx, OP_BATCH_RESULTS);
    op->batch_results.name = slice_str(batch);
    op->batch_results.limit = 10;
    fx_commit(fx);
    assert_int_equal(op->batch_results.count, strlen(kept));
    for (uint32_t i = 0; i < op->batch_results.count; i++) {
        struct slice result = op->batch_results.rows[i].result;
        assert_int_equal(result.len ? result.data[0] : '-', kept[i]);
    }
}

static void deleting_jobs_erases_only_their_own_results_in_allowed_queues(void **state)
{
    static const char results[] = "012345";
    struct fixture *fx = *state;
    uint64_t ids[6];
    add_lanes(fx);
    for (uint32_t i = 0; i < 6; i++) { /* the two batches take turns */
        uint32_t lane = i == 4 ? THEIRS : MINE;
        ids[i] = submit_member(fx, lane, i % 2 ? "odd" : "even", "");
        fx_end(fx, ids[i], lane, JOB_COMPLETED)->result = slice_of(&results[i], 1);
    }
    fx_commit(fx);
    delete_jobs(fx, (uint64_t[]){ids[4], ids[3], ids[0]}, 3, &only_mine);
    expect_results(fx, "even", "-24");
    expect_results(fx, "odd", "1-5");
    delete_jobs(fx, (uint64_t[]){ids[0], ids[4]}, 2, NULL);
    expect_results(fx, "even", "-2-");
    expect_results(fx, "odd", "1-5");
    fx_verify(fx);
}

static void expect_awaited_batch(struct fixture *fx, uint64_t waiter, const char *name)
{
    struct op op = fx_jobs(fx, waiter);
    assert_non_null(op.jobs.views[0].awaited);
    assert_true(text_is(op.jobs.views[0].awaited->name, name));
    blob_unref(op.memory);
}

/* That batch needs a person, whereas the others will end by themselves. */
static void a_waiter_names_the_batch_with_a_parked_member_first(void **state)
{
    struct fixture *fx = *state;
    add_lanes(fx);
    submit_member(fx, MINE, "a", "");
    uint64_t member = submit_member(fx, MINE, "b", "");
    submit_member(fx, MINE, "c", "");
    uint64_t waiter = submit_member(fx, MINE, "", "a,b,c");
    expect_awaited_batch(fx, waiter, "a");
    park_job(fx, member, MINE);
    expect_awaited_batch(fx, waiter, "b");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        BOTH(the_failed_job_is_named_only_if_its_queue_is_allowed),
        BOTH(awaited_batches_are_named_only_if_their_queue_is_allowed),
        BOTH(deleting_jobs_erases_only_their_own_results_in_allowed_queues),
        BOTH(a_waiter_names_the_batch_with_a_parked_member_first),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
