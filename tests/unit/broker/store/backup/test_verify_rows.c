/* test_verify_rows.c: --verify finds rows that have a valid checksum, but cannot be right. */
#include "tests/unit/broker/store/sample.h"

#include "broker/store/flow/flow.h"
#include "broker/store/tables/meta.h"

/* Checks that a problem names the table, and undoes the damage. */
static void expect_problem_in(struct fixture *fx, enum table table)
{
    expect_problem_in_table(fx, table);
    assert_int_equal(engine_begin(fx->engine), 0);
}

static void copy_first_row(struct fixture *fx, enum table table, struct slice to)
{
    struct key from;
    assert_true(sample_find_key(fx, table, 0, &from));
    sample_copy_row(fx, table, key_slice(&from), to);
}

static void impossible_keys_are_reported(void **state)
{
    static const uint8_t stranger[SESSION_ID_BYTES] = {9};
    struct fixture *fx = *state;
    uint8_t session[SESSION_ID_BYTES], name[NAME_MAX_BYTES + 1];
    struct key k[9];
    memset(session, 1, sizeof session);
    memset(name, 'n', sizeof name);
    const struct {
        enum table table;
        struct slice key;
    } cases[] = {
        {TABLE_QUEUE, slice_of(name, sizeof name)},
        {TABLE_BATCH, slice_of(name, sizeof name)},
        {TABLE_GROUP, key_group(&k[0], slice_of(name, sizeof name), slice_str("g"))},
        {TABLE_MARK, key_mark(&k[1], 1, PRIORITY_COUNT)},
        {TABLE_READY, key_ready(&k[2], 1, PRIORITY_COUNT, sample_ids[SAMPLE_PLAIN])},
        {TABLE_SUBMITTED, key_numbered(&k[3], stranger, 1)},
        {TABLE_DONE, key_numbered(&k[4], stranger, 1)},
        {TABLE_DONE, key_numbered(&k[5], session, 0)}, /* its session has taken this end */
        {TABLE_DONE, key_numbered(&k[6], session, 2)}, /* and has had only one */
        {TABLE_DUE, key_pair(&k[7], fx->wall_ms, sample_ids[SAMPLE_PARKED])},
        {TABLE_TURN, key_agenda(&k[8], 12345, slice_str("done"))},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        copy_first_row(fx, cases[i].table, cases[i].key);
        expect_problem_in(fx, cases[i].table);
    }
}

#define JOB_WITH(job, change, table)                                                               \
    do {                                                                                           \
        struct record r = sample_get_job(fx, job);                                                 \
        (change);                                                                                  \
        sample_put_job(fx, &r);                                                                    \
        expect_problem_in(fx, table);                                                              \
    } while (0)

static void a_line_must_agree_with_its_jobs(void **state)
{
    struct fixture *fx = *state;
    JOB_WITH(SAMPLE_FOLLOWER, r.spec.ordered = false, TABLE_LINE);
    JOB_WITH(SAMPLE_WAITER, r.head.flags &= ~(uint32_t)(JOB_BLOCKED | JOB_AWAITS), TABLE_LINE);
    JOB_WITH(SAMPLE_WAITER, r.spec.after = slice_str("unknown"), TABLE_LINE);
}

static void jobs_that_need_a_row_by_id_are_reported_without_one(void **state)
{
    static const enum sample_job jobs[] = {SAMPLE_RUN, SAMPLE_OWNER};
    struct fixture *fx = *state;
    struct key k;
    for (size_t i = 0; i < sizeof jobs / sizeof jobs[0]; i++) {
        struct record r = sample_get_job(fx, jobs[i]);
        r.head.flags &= ~(uint32_t)JOB_HAS_ROW;
        sample_delete_row(fx, TABLE_JOB, key_u64(&k, r.head.id));
        sample_delete_row(fx, TABLE_READY, key_ready(&k, 1, r.head.priority, r.head.seq));
        assert_int_equal(ready_put_inline(fx->store, &r.head, &r.spec, r.args), 0);
        expect_problem_in(fx, TABLE_READY);
    }
}

static void a_job_that_is_stored_twice_is_reported(void **state)
{
    struct fixture *fx = *state;
    struct key k;
    struct record r = sample_get_job(fx, SAMPLE_KEYED);
    r.head.flags = 0;
    sample_delete_row(fx, TABLE_READY, key_ready(&k, 1, r.head.priority, r.head.seq));
    assert_int_equal(ready_put_inline(fx->store, &r.head, &r.spec, r.args), 0);
    expect_problem_in(fx, TABLE_JOB);
}

/* The broker would never look for such jobs. */
static void a_lane_must_name_the_priorities_of_its_jobs(void **state)
{
    struct fixture *fx = *state;
    struct key k;
    struct enc e;
    const struct lane_record lane = {
        .queue = slice_str("q"), .kind = slice_str("k"), .rows = lane_row_find(fx->store, 1)->rows};
    assert_int_equal(row_begin(fx->store, lane_bound(&lane), &e), 0);
    lane_encode(&e, &lane);
    assert_int_equal(row_put(fx->store, &e, TABLE_LANE, key_u32(&k, 1), PUT_SET), 0);
    expect_problem_in(fx, TABLE_LANE);
}

static void inconsistent_schedules_are_reported(void **state)
{
    struct fixture *fx = *state;
    struct key k;
    struct ledger_row last;
    assert_int_equal(ledger_get(fx->store, 1, T(2), &last), 0);
    struct ledger_row wrong[] = {last, last};
    wrong[0].job = sample_ids[SAMPLE_PLAIN];
    wrong[1].verdict = VERDICT_MISSED;
    for (size_t i = 0; i < sizeof wrong / sizeof wrong[0]; i++) {
        assert_int_equal(ledger_put(fx->store, 1, &wrong[i]), 0);
        expect_problem_in(fx, TABLE_SCHEDULE_STATE);
    }
    sample_put_row(fx, TABLE_SCHEDULE_GONE, key_u32(&k, 1), SLICE_EMPTY);
    expect_problem_in(fx, TABLE_SCHEDULE_GONE);
    assert_int_equal(meta_put_number(fx->store, META_SCHEDULE_HIGH, (1ull << 32) + 1), 0);
    expect_problem_in(fx, TABLE_META);
}

#define DAMAGE(test) cmocka_unit_test_setup_teardown(test, sample_up, sample_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        DAMAGE(impossible_keys_are_reported),
        DAMAGE(a_line_must_agree_with_its_jobs),
        DAMAGE(jobs_that_need_a_row_by_id_are_reported_without_one),
        DAMAGE(a_job_that_is_stored_twice_is_reported),
        DAMAGE(a_lane_must_name_the_priorities_of_its_jobs),
        DAMAGE(inconsistent_schedules_are_reported),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
