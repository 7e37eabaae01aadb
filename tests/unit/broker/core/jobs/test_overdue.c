/* test_overdue.c: jobs whose time is up end by themselves, wherever they wait. No test here
 * requests a job, since that would make the broker notice. */
#include "tests/unit/broker/core/jobs/group_rig.h"

#include "broker/store/inner.h"

#define SOON_MS 1100
#define HOUR_MS 3600000

static struct {
    uint64_t expired, parked, searches, most_at_once;
} seen;

static void tally_expiries_parks_and_searches(const struct batch *b)
{
    uint64_t before = seen.expired;
    for (const struct op *op = b->ops; op < b->ops + b->op_count; op++) {
        seen.searches += op->type == OP_OVERDUE;
        seen.parked += op->type == OP_UPDATE && op->update.head.state == JOB_PARKED;
        for (uint32_t i = 0; op->type == OP_END && i < op->end.count; i++)
            seen.expired += op->end.rows[i].state == JOB_EXPIRED;
    }
    if (seen.expired - before > seen.most_at_once)
        seen.most_at_once = seen.expired - before;
}

static int set_up_with_counters(void **state)
{
    memset(&seen, 0, sizeof seen);
    set_up(state);
    crowd.on_committed = tally_expiries_parks_and_searches;
    return 0;
}

static void assert_expiry_in(uint64_t ms, uint64_t count)
{
    uint64_t before = seen.expired;
    advance_ms(ms - 1);
    assert_int_equal(seen.expired, before);
    advance_ms(SOON_MS);
    assert_int_equal(seen.expired, before + count);
}

static void test_jobs_expire_on_time_wherever_they_wait(void **state)
{
    (void)state;
    crowd.kind = "a";
    crowd_hello(&crowd, 1, 1);
    set_limit_and_hold(LIMIT_OF_KIND, "a", concurrency_limit(0), 0);
    submit((struct jobs){.expires_in_ms = 5000});
    submit((struct jobs){.expires_in_ms = 5000, .kind = "unserved"});
    submit((struct jobs){.expires_in_ms = 5000, .group = "g", .count = 3, .ordered = true});
    submit((struct jobs){.expires_in_ms = 5000, .unique = "u", .debounce_ms = 4999});
    assert_expiry_in(5000, 6);
}

static void test_jobs_expire_on_time_amid_a_backlog_and_after_a_restart(void **state)
{
    (void)state;
    for (uint64_t i = 0; i < 6; i++) {
        submit((struct jobs){.count = 500, .expires_in_ms = i % 2 ? 0 : 100ull * HOUR_MS});
        submit((struct jobs){.expires_in_ms = 60000 - i * 10000, .group = i % 3 ? NULL : "g"});
    }
    assert_expiry_in(10000, 1);
    for (int i = 1; i < 6; i++) {
        if (i == 3)
            crash_and_restart();
        assert_expiry_in(10000 - (SOON_MS - 1), 1);
    }
    uint64_t searches = seen.searches;
    advance_ms(HOUR_MS / 2);
    assert_int_equal(seen.searches, searches);
}

static void test_many_expire_in_slices_and_leave_nothing_in_memory(void **state)
{
    (void)state;
    for (int i = 0; i < 40; i++)
        submit((struct jobs){.count = 500, .expires_in_ms = 5000});
    assert_int_equal(crowd.h.store->deadlines.count, 2);
    assert_expiry_in(5000, 20000);
    assert_in_range(seen.most_at_once, 500, 2000);
    advance_ms(5000);
    assert_int_equal(crowd.h.store->deadlines.count, 0);
}

static void test_a_run_goes_on_and_its_job_expires_when_it_comes_back(void **state)
{
    (void)state;
    crowd_hello(&crowd, 1, 1);
    submit((struct jobs){.expires_in_ms = 1000});
    advance_ms(600000);
    assert_int_equal(seen.expired, 0);
    assert_in_range(seen.searches, 1, 12);
    report_last_job(OUTCOME_FAILED, HOUR_MS, 0);
    advance_ms(SOON_MS);
    assert_int_equal(seen.expired, 1);
}

static void test_a_job_that_waits_beyond_its_total_timeout_is_parked(void **state)
{
    (void)state;
    crowd_hello(&crowd, 2, 2);
    submit((struct jobs){.total_timeout_ms = 5000});
    submit((struct jobs){.total_timeout_ms = 5000, .group = "g"});
    set_limit_and_hold(LIMIT_OF_KIND, "a", concurrency_limit(0), 0);
    set_group_limit("g", concurrency_limit(0));
    report_last_job(OUTCOME_FAILED, 1, 0);
    report_last_job(OUTCOME_FAILED, 1, 0);
    advance_ms(4999);
    assert_int_equal(seen.parked, 0);
    advance_ms(SOON_MS);
    assert_int_equal(seen.parked, 2);
}

static void test_a_search_that_a_full_disk_repeats_misses_nothing(void **state)
{
    (void)state;
    submit((struct jobs){.expires_in_ms = 1000});
    crowd.h.now_ms += 2000;
    harness_step(&crowd.h, &(struct event){.type = EV_TICK});
    engine_fault(crowd.h.store->engine, FAULT_COMMIT, 1, 1, MUSTER_ENOSPACE);
    submit((struct jobs){0});
    assert_int_equal(seen.expired, 1);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up_with_counters, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_jobs_expire_on_time_wherever_they_wait),
        TEST(test_jobs_expire_on_time_amid_a_backlog_and_after_a_restart),
        TEST(test_many_expire_in_slices_and_leave_nothing_in_memory),
        TEST(test_a_run_goes_on_and_its_job_expires_when_it_comes_back),
        TEST(test_a_job_that_waits_beyond_its_total_timeout_is_parked),
        TEST(test_a_search_that_a_full_disk_repeats_misses_nothing),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
