/* test_group_limits.c: a group's new limit also applies to those of its jobs that are ready
 * already. */
#include "tests/unit/broker/core/jobs/group_rig.h"

/* Six jobs of the group are ready, and none is handed out. */
static void make_six_jobs_ready(void)
{
    crowd_hello(&crowd, 6, 6);
    submit((struct jobs){.group = "g", .count = 6});
    crowd_credit(&crowd, 0);
    while (crowd.held_count > 0)
        report_last_job(OUTCOME_RELEASED, 0, 0);
}

static void check_lowering_and_raising_concurrency(const char *group)
{
    make_six_jobs_ready();
    set_group_limit(group, concurrency_limit(2));
    crowd_hello(&crowd, 6, 6);
    advance_ms(1000);
    assert_int_equal(crowd.held_count, 2);
    set_group_limit(group, concurrency_limit(5));
    assert_int_equal(crowd.held_count, 5);
}

static void test_a_groups_own_concurrency_applies_to_ready_jobs(void **state)
{
    (void)state;
    check_lowering_and_raising_concurrency("g");
}

static void test_the_concurrency_of_each_group_applies_to_ready_jobs(void **state)
{
    (void)state;
    check_lowering_and_raising_concurrency(NULL);
}

static void test_a_concurrency_applies_to_ready_jobs_after_a_restart(void **state)
{
    (void)state;
    submit((struct jobs){.group = "g"});
    set_group_limit(NULL, concurrency_limit(0));
    crash_and_restart();
    crowd_hello(&crowd, 1, 1);
    advance_ms(1000);
    assert_int_equal(crowd.held_count, 0);
    set_group_limit(NULL, concurrency_limit(1));
    assert_int_equal(crowd.held_count, 1);
}

static void test_a_new_rate_applies_to_ready_jobs(void **state)
{
    (void)state;
    make_six_jobs_ready();
    set_group_limit(NULL, rate_per_second(1));
    crowd_credit(&crowd, 6);
    for (uint32_t started = 1; started <= 6; started++, advance_ms(1000))
        assert_int_equal(crowd.held_count, started);
}

static void test_a_hold_stops_the_ready_jobs_of_its_group_only(void **state)
{
    (void)state;
    make_six_jobs_ready();
    uint64_t other = submit((struct jobs){.group = "other"});
    set_limit_and_hold(LIMIT_OF_GROUP, "g", (struct limit){0}, 5000);
    crowd_credit(&crowd, 7);
    advance_ms(4999);
    assert_int_equal(crowd.held_count, 1);
    assert_int_equal(last_held_id(), other);
    advance_ms(1);
    assert_int_equal(crowd.held_count, 7);
}

static void test_a_refused_start_keeps_the_order_and_begins_no_total_timeout(void **state)
{
    (void)state;
    uint64_t first =
        submit((struct jobs){.group = "g", .count = 2, .ordered = true, .total_timeout_ms = 1000});
    set_group_limit("g", concurrency_limit(0));
    crowd_hello(&crowd, 2, 2);
    advance_ms(5000);
    assert_int_equal(crowd.held_count, 0);
    set_group_limit("g", concurrency_limit(2));
    assert_int_equal(crowd.held_count, 1);
    assert_int_equal(last_held_id(), first);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_a_groups_own_concurrency_applies_to_ready_jobs),
        TEST(test_the_concurrency_of_each_group_applies_to_ready_jobs),
        TEST(test_a_concurrency_applies_to_ready_jobs_after_a_restart),
        TEST(test_a_new_rate_applies_to_ready_jobs),
        TEST(test_a_hold_stops_the_ready_jobs_of_its_group_only),
        TEST(test_a_refused_start_keeps_the_order_and_begins_no_total_timeout),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
