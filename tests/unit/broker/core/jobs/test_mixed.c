/* test_mixed.c: groups with jobs of several kinds. In most tests, jobs of the kind "call" cannot
 * start, and must not keep those of the kind "mail" from starting. */
#include "tests/unit/broker/core/jobs/group_rig.h"

#include "broker/store/inner.h"

#define SOON_MS 250
#define HOUR_MS 3600000

static uint64_t submit_calls(uint32_t count)
{
    return submit((struct jobs){.group = "g", .kind = "call", .count = count});
}

static uint64_t submit_mails(uint32_t count)
{
    return submit((struct jobs){.group = "g", .kind = "mail", .count = count});
}

static void connect_worker(const char *kind, uint32_t slots)
{
    crowd.kind = kind;
    crowd_return(&crowd, slots, slots);
}

static void assert_mails_overtake_calls(void)
{
    submit_calls(50);
    uint32_t before = crowd.held_count;
    uint64_t first = submit_mails(3);
    assert_int_equal(count_held_from_id(first), 3);
    assert_int_equal(crowd.held_count, before + 3);
}

static void test_a_kind_without_a_worker_blocks_no_other_of_its_group(void **state)
{
    (void)state;
    connect_worker("mail", 8);
    assert_mails_overtake_calls();
}

static void test_a_limited_or_held_kind_blocks_no_other_of_its_group(void **state)
{
    const struct limit limits[] = {rate_per_second(1), concurrency_limit(1), {0}};
    for (size_t i = 0; i < 3; i++) {
        connect_worker(NULL, 8);
        set_limit_and_hold(LIMIT_OF_KIND, "call", limits[i],
                           limit_is_set(&limits[i]) ? 0 : HOUR_MS);
        assert_mails_overtake_calls();
        tear_down(state);
        set_up(state);
    }
}

static void test_mails_that_waited_are_not_stopped_by_more_urgent_calls(void **state)
{
    (void)state;
    uint64_t first = submit_mails(3);
    submit((struct jobs){.group = "g", .kind = "call", .count = 3, .urgent = true});
    connect_worker("mail", 8);
    assert_int_equal(count_held_from_id(first), 3);
}

static void test_ordered_jobs_keep_their_order(void **state)
{
    (void)state;
    connect_worker("mail", 8);
    uint64_t call = submit((struct jobs){.group = "g", .kind = "call", .ordered = true});
    submit((struct jobs){.group = "g", .kind = "mail", .ordered = true});
    submit_mails(1);
    advance_ms(5000);
    assert_int_equal(crowd.held_count, 0);
    connect_worker(NULL, 8);
    assert_int_equal(crowd.held_count, 1);
    assert_int_equal(last_held_id(), call);
}

static void test_ready_calls_take_no_slot_of_the_group_and_then_do_not_exceed_it(void **state)
{
    (void)state;
    set_group_limit(NULL, concurrency_limit(1));
    connect_worker("mail", 8);
    uint64_t call = submit_calls(5), mail = submit_mails(5);
    advance_ms(SOON_MS);
    for (uint64_t i = 0; i < 3; i++, crowd_complete(&crowd, 1)) {
        assert_int_equal(crowd.held_count, 1);
        assert_int_equal(last_held_id(), mail + i * ID_STEP);
    }
    connect_worker(NULL, 8);
    advance_ms(5000);
    assert_int_equal(crowd.held_count, 1);
    uint32_t before = commits;
    advance_ms(5000);
    assert_int_equal(commits, before);
    crowd_complete(&crowd, 1);
    assert_int_equal(crowd.held_count, 1);
    assert_int_equal(last_held_id(), call);
}

static void test_calls_whose_worker_has_left_give_their_slots_back(void **state)
{
    (void)state;
    set_group_limit("g", concurrency_limit(3));
    connect_worker("call", 8);
    submit_calls(5);
    uint64_t first = submit_mails(5);
    advance_ms(5000);
    assert_int_equal(crowd.held_count, 3);
    crowd.held_count = 0;
    connect_worker("mail", 8);
    advance_ms(SOON_MS);
    assert_int_equal(count_held_from_id(first), 3);
}

static void test_a_ready_call_reserves_no_start_of_the_groups_rate(void **state)
{
    (void)state;
    set_group_limit("g", rate_per_second(1));
    connect_worker("mail", 8);
    submit_calls(5);
    submit_mails(5);
    advance_ms(SOON_MS);
    for (uint32_t started = 1; started <= 5; started++, advance_ms(1000))
        assert_int_equal(crowd.held_count, started);
}

/* If each job's start is refused for the sake of the other, which has just become ready, both wait
 * for ever. */
static void test_ready_jobs_do_not_keep_each_other_from_starting(void **state)
{
    (void)state;
    set_group_limit("g", concurrency_limit(1));
    set_limit_and_hold(LIMIT_OF_KIND, "mail", concurrency_limit(1), 0);
    connect_worker("mail", 8);
    submit((struct jobs){.kind = "mail"});
    uint64_t call = submit_calls(1);
    advance_ms(1000);
    submit_mails(1);
    advance_ms(1000);
    crowd.held_count = 0;
    set_limit_and_hold(LIMIT_OF_KIND, "mail", concurrency_limit(0), 0);
    connect_worker("call", 8);
    assert_int_equal(count_held_from_id(call), 1);
}

/* The kind that frees a slot of the group must not keep it. */
static void test_kinds_that_can_start_share_a_slot_by_priority_and_age(void **state)
{
    (void)state;
    uint64_t ids[6];
    set_group_limit("g", concurrency_limit(1));
    set_limit_and_hold(LIMIT_OF_KIND, "call", concurrency_limit(0), 0);
    submit((struct jobs){.group = "g", .kind = "call", .count = 3, .urgent = true});
    for (size_t i = 1; i < 6; i++)
        ids[i] = submit((struct jobs){.group = "g", .kind = i % 2 ? "mail" : "text"});
    ids[0] = submit((struct jobs){.group = "g", .kind = "page", .urgent = true});
    connect_worker(NULL, 8);
    advance_ms(SOON_MS);
    for (size_t i = 0; i < 6; i++, crowd_complete(&crowd, 1)) {
        assert_int_equal(crowd.held_count, 1);
        assert_int_equal(last_held_id(), ids[i]);
    }
}

static void test_a_tenant_with_calls_gets_its_share_beside_one_without(void **state)
{
    (void)state;
    submit((struct jobs){.group = "other", .kind = "mail", .count = 100});
    uint64_t first = submit_calls(100);
    submit_mails(100);
    connect_worker("mail", 10);
    assert_in_range(count_held_from_id(first), 4, 6);
}

/* To read the calls between two mails takes one commit more. */
static void test_a_backlog_of_calls_is_not_read_for_each_mail(void **state)
{
    (void)state;
    submit_calls(2);
    submit_mails(2);
    for (int i = 0; i < LOOK_MAX / 500 + 1; i++)
        submit_calls(500);
    submit_mails(40);
    connect_worker("mail", 1);
    uint32_t before = commits;
    for (int i = 0; i < 20; i++)
        crowd_complete(&crowd, 1);
    assert_int_equal(crowd.given, 21);
    assert_in_range(commits - before, 20, 24);
    crash_and_restart();
    connect_worker("mail", 5);
    advance_ms(SOON_MS);
    assert_int_equal(crowd.held_count, 5);
}

static void test_only_mixed_groups_take_memory_and_a_full_disk_loses_none(void **state)
{
    (void)state;
    submit((struct jobs){.group = "calls only", .kind = "call", .count = 5});
    submit((struct jobs){.group = "ordered", .kind = "call", .count = 5, .ordered = true});
    submit((struct jobs){.group = "ordered", .kind = "mail", .count = 5, .ordered = true});
    submit_calls(5);
    submit_mails(5);
    assert_int_equal(crowd.h.store->mixed.by_key.count, 1);
    engine_fault(crowd.h.store->engine, FAULT_COMMIT, 1, 1, MUSTER_ENOSPACE);
    submit_mails(1);
    connect_worker("mail", 8);
    advance_ms(SOON_MS);
    assert_int_equal(crowd.held_count, 5);
    assert_int_equal(crowd.h.store->mixed.by_key.count, 1);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_a_kind_without_a_worker_blocks_no_other_of_its_group),
        TEST(test_a_limited_or_held_kind_blocks_no_other_of_its_group),
        TEST(test_mails_that_waited_are_not_stopped_by_more_urgent_calls),
        TEST(test_ordered_jobs_keep_their_order),
        TEST(test_ready_calls_take_no_slot_of_the_group_and_then_do_not_exceed_it),
        TEST(test_calls_whose_worker_has_left_give_their_slots_back),
        TEST(test_a_ready_call_reserves_no_start_of_the_groups_rate),
        TEST(test_ready_jobs_do_not_keep_each_other_from_starting),
        TEST(test_kinds_that_can_start_share_a_slot_by_priority_and_age),
        TEST(test_a_tenant_with_calls_gets_its_share_beside_one_without),
        TEST(test_a_backlog_of_calls_is_not_read_for_each_mail),
        TEST(test_only_mixed_groups_take_memory_and_a_full_disk_loses_none),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
