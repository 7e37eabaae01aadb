/* test_unblock.c: which job of a group goes next, and how many commits that takes. Core and store
 * run in virtual time. */
#include "tests/unit/broker/core/jobs/group_rig.h"

#include "broker/core/state.h"

/* ---- fairness ---- */

static void test_a_lone_group_gets_all_slots_and_its_backlog_no_memory(void **state)
{
    (void)state;
    crowd_hello(&crowd, 10, 10);
    submit((struct jobs){.group = "big", .count = 500});
    assert_int_equal(crowd.held_count, 10);
    assert_int_equal(crowd.h.core->jobs.count, 11);
}

static void test_a_newcomer_takes_the_second_free_slot_and_soon_half_of_them(void **state)
{
    (void)state;
    submit((struct jobs){.group = "big", .count = 500});
    crowd_hello(&crowd, 10, 10);
    uint64_t newcomer = submit((struct jobs){.group = "new", .count = 100});
    crowd_complete(&crowd, 2);
    assert_int_equal(count_held_from_id(newcomer), 1);
    for (int i = 0; i < 20; i++)
        crowd_complete(&crowd, 1);
    assert_in_range(count_held_from_id(newcomer), 4, 6);
}

static void test_a_limit_of_the_queue_does_not_make_a_newcomer_wait(void **state)
{
    (void)state;
    struct limit_row to = {LIMIT_OF_QUEUE, slice_str("q"), .limit = concurrency_limit(2)};
    step_and_settle((struct event){
        .type = EV_LIMIT_SET, .route = CLIENT, .limit_set = {LIMIT_CONCURRENCY, to}});
    crowd_hello(&crowd, 100, 100);
    submit((struct jobs){.group = "big", .count = 200});
    uint64_t newcomer = submit((struct jobs){.group = "new"});
    crowd_complete(&crowd, 2);
    assert_int_equal(count_held_from_id(newcomer), 1);
}

static void test_blocked_jobs_go_before_less_urgent_ones(void **state)
{
    (void)state;
    crowd_submit(&crowd, "a", 50, 1, 0);
    uint64_t urgent = submit((struct jobs){.group = "g", .count = 12, .urgent = true});
    crowd_hello(&crowd, 10, 10);
    assert_int_equal(count_held_from_id(urgent), 10);
    crowd_complete(&crowd, 10);
    assert_int_equal(count_held_from_id(urgent), 2);
    assert_int_equal(crowd.held_count, 10);
}

/* ---- limits ---- */

static void test_limits_apply_to_jobs_that_wait_and_outlast_a_restart(void **state)
{
    (void)state;
    set_group_limit(NULL, concurrency_limit(0));
    crowd_hello(&crowd, 20, 40);
    submit((struct jobs){.group = "one", .count = 30});
    uint64_t two = submit((struct jobs){.group = "two", .kind = "b", .count = 30});
    assert_int_equal(crowd.given, 0);
    set_group_limit(NULL, concurrency_limit(2));
    assert_int_equal(crowd.given, 4);
    set_group_limit("two", concurrency_limit(5));
    assert_int_equal(count_held_from_id(two), 5);
    crash_and_restart();
    crowd_return(&crowd, 20, 40);
    assert_int_equal(crowd.given, 7);
    crowd_complete(&crowd, 7);
    assert_int_equal(crowd.held_count, 7);
    set_group_limit(NULL, (struct limit){0});
    assert_int_equal(crowd.held_count, 28 + 5);
}

static void test_a_rate_is_used_and_never_exceeded(void **state)
{
    (void)state;
    set_group_limit(NULL, rate_per_second(10));
    submit((struct jobs){.group = "g", .count = 100});
    advance_ms(5000); /* a job that is ready for long saves up nothing */
    crowd_hello(&crowd, 100, 100);
    for (uint64_t i = 1; i <= 20; i++) {
        advance_ms(99);
        assert_int_equal(crowd.given, i);
        advance_ms(1);
    }
    assert_int_equal(crowd.given, 21);
}

static void test_a_released_job_waits_for_the_rate_again(void **state)
{
    (void)state;
    set_group_limit("g", rate_per_second(1));
    crowd_hello(&crowd, 5, 5);
    uint64_t first = submit((struct jobs){.group = "g", .count = 2});
    report_last_job(OUTCOME_RELEASED, 0, HOLD_NONE);
    crash_and_restart();
    crowd_return(&crowd, 5, 5);
    advance_ms(999);
    assert_int_equal(crowd.given, 1);
    advance_ms(1);
    assert_int_equal(last_held_id(), first);
    assert_int_equal(crowd.runs[0], 2);
}

static void test_a_hold_stops_one_group_and_costs_nothing(void **state)
{
    (void)state;
    crowd_hello(&crowd, 5, 5);
    submit((struct jobs){.group = "held"});
    report_last_job(OUTCOME_SNOOZED, 30000, HOLD_GROUP);
    submit((struct jobs){.group = "held", .count = 3});
    uint64_t other = submit((struct jobs){.group = "other"});
    assert_int_equal(crowd.held_count, 1);
    assert_int_equal(last_held_id(), other);
    commits = 0;
    advance_ms(29999);
    assert_int_equal(commits, 0);
    advance_ms(1);
    assert_int_equal(crowd.held_count, 5);
}

static void test_a_cancelled_run_keeps_its_slot_until_it_stops(void **state)
{
    (void)state;
    crowd_hello(&crowd, 5, 5);
    uint64_t first = submit((struct jobs){.group = "g", .count = 4, .ordered = true});
    cancel_job(first);
    crash_and_restart();
    crowd_return(&crowd, 5, 5); /* it is still running */
    advance_ms(1000);
    assert_int_equal(crowd.given, 1);
    report_last_job(OUTCOME_CANCELLED, 0, HOLD_NONE);
    assert_int_equal(last_held_id(), first + 256);

    crash_and_restart();
    cancel_job(first + 256); /* in doubt */
    assert_int_equal(crowd.h.core->jobs.count, 0);
    crowd_hello(&crowd, 5, 5); /* it is not running */
    advance_ms(1);
    assert_int_equal(last_held_id(), first + 2 * 256);
}

/* ---- order ---- */

static void test_an_ordered_job_runs_alone_until_it_has_stopped(void **state)
{
    (void)state;
    crowd_hello(&crowd, 5, 5);
    uint64_t ordered = submit((struct jobs){.group = "g", .ordered = true});
    uint64_t blocked = submit((struct jobs){.group = "g", .count = 3});
    cancel_job(ordered);
    assert_int_equal(crowd.given, 1);
    step_and_settle(event_ids(EV_GET, CLIENT, &blocked, 1)); /* its owner has no row any more */
    report_last_job(OUTCOME_CANCELLED, 0, HOLD_NONE);
    assert_int_equal(crowd.held_count, 3);
}

static void test_ordered_jobs_take_one_commit_each_whatever_their_priority(void **state)
{
    (void)state;
    uint64_t first = submit((struct jobs){.group = "g", .count = 10, .ordered = true});
    uint64_t urgent = submit((struct jobs){.group = "g", .ordered = true, .urgent = true});
    crowd_hello(&crowd, 5, 50);
    commits = 0;
    for (uint64_t i = 0; i < 9; i++) {
        assert_int_equal(crowd.held_count, 1);
        assert_int_equal(last_held_id(), first + i * 256);
        crowd_complete(&crowd, 1);
    }
    assert_int_equal(commits, 9);
    crowd_complete(&crowd, 1);
    assert_int_equal(last_held_id(), urgent);
}

static void test_an_ordered_job_keeps_its_place_while_it_fails_and_is_parked(void **state)
{
    (void)state;
    crowd_hello(&crowd, 5, 5);
    uint64_t first = submit((struct jobs){.group = "g", .count = 2, .ordered = true});
    report_last_job(OUTCOME_FAILED, 1000, HOLD_NONE);
    assert_int_equal(crowd.held_count, 0);
    advance_ms(1000);
    assert_int_equal(last_held_id(), first);
    report_last_job(OUTCOME_PARKED, 0, HOLD_NONE);
    assert_int_equal(crowd.held_count, 0);
    send_order(PARKED_RETRY, first);
    assert_int_equal(last_held_id(), first);
    report_last_job(OUTCOME_PARKED, 0, HOLD_NONE);
    send_order(PARKED_DELETE, first);
    assert_int_equal(last_held_id(), first + 256);
}

static void test_with_skip_parked_a_retried_job_waits_for_the_one_that_runs(void **state)
{
    (void)state;
    crowd_hello(&crowd, 5, 5);
    uint64_t first =
        submit((struct jobs){.group = "g", .count = 3, .ordered = true, .skip_parked = true});
    report_last_job(OUTCOME_PARKED, 0, HOLD_NONE);
    send_order(PARKED_RETRY, first);
    assert_int_equal(crowd.held_count, 1);
    assert_int_equal(last_held_id(), first + 256);
    crowd_complete(&crowd, 1);
    assert_int_equal(last_held_id(), first);
}

static void test_a_job_that_losses_have_parked_is_not_adopted(void **state)
{
    (void)state;
    uint64_t first =
        submit((struct jobs){.group = "g", .count = 2, .ordered = true, .skip_parked = true});
    for (int i = 0; i < MAX_LOSSES; i++) {
        crowd_hello(&crowd, 5, 5);
        crowd.h.core->options.lease_ms = 1000;
        advance_ms(2000);
    }
    crowd_return(&crowd, 5, 5);
    assert_int_equal(last_held_id(), first + 256);
    assert_int_equal(crowd.h.core->out, 1);
}

/* ---- orders about blocked jobs ---- */

static void test_running_a_job_now_skips_no_limit(void **state)
{
    (void)state;
    set_group_limit("g", concurrency_limit(1));
    crowd_hello(&crowd, 5, 5);
    uint64_t first = submit((struct jobs){.group = "g", .count = 2});
    report_last_job(OUTCOME_FAILED, 60000, HOLD_NONE);
    for (int i = 0; i < 2; i++) /* first it waits for its retry, then it is blocked */
        send_order(PARKED_RUN_NOW, first);
    assert_int_equal(crowd.held_count, 1);
    crowd_complete(&crowd, 1);
    assert_int_equal(last_held_id(), first);
}

static void test_blocked_jobs_that_are_cancelled_or_expire_leave_the_line(void **state)
{
    (void)state;
    crowd_hello(&crowd, 5, 5);
    uint64_t first = submit((struct jobs){.group = "g", .count = 2, .ordered = true});
    submit((struct jobs){.group = "g", .count = 3, .ordered = true, .expires_in_ms = 10});
    uint64_t last = submit((struct jobs){.group = "g", .ordered = true});
    cancel_job(first + 256);
    advance_ms(10);
    crowd_complete(&crowd, 1);
    assert_int_equal(last_held_id(), last);
    assert_int_equal(crowd.given, 2);
}

/* ---- unique jobs ---- */

static char given_args;

static void record_given_args(const struct action *a)
{
    if (a->type == ACT_JOBS)
        given_args = (char)a->jobs.jobs[0]->args.data[0];
}

static void test_a_job_in_memory_starts_with_the_latest_args(void **state)
{
    (void)state;
    crowd.on_action = record_given_args;
    crowd_hello(&crowd, 1, 1);
    crowd_submit(&crowd, "a", 1, 1, 0);
    submit((struct jobs){.unique = "u", .args = "1", .debounce_ms = 10});
    advance_ms(10);
    submit((struct jobs){.unique = "u", .args = "2", .debounce_ms = 10});
    advance_ms(10);
    crowd_complete(&crowd, 1);
    assert_int_equal(given_args, '2');
}

/* Submits an edit: a unique job with a debounce of 100 ms, and so a debounce_max of 1 s. */
static uint64_t submit_debounced(const char *args, uint64_t expires_in_ms)
{
    crowd.on_action = record_given_args;
    return submit((struct jobs){
        .unique = "u", .args = args, .debounce_ms = 100, .expires_in_ms = expires_in_ms});
}

static void assert_starts_in(uint64_t ms, uint64_t id, char args)
{
    advance_ms(ms - 1);
    assert_int_equal(crowd.held_count, 0);
    advance_ms(1);
    assert_int_equal(last_held_id(), id);
    assert_int_equal(given_args, args);
}

static void test_an_edit_postpones_a_ready_job_and_frees_its_slot_and_group(void **state)
{
    (void)state;
    crowd_hello(&crowd, 1, 1);
    crowd_submit(&crowd, "a", 1, 1, 0);
    uint64_t id = submit_debounced("1", 0);
    advance_ms(100);
    uint64_t other = submit((struct jobs){.group = "u", .ordered = true});
    submit_debounced("2", 0);
    crowd_complete(&crowd, 1);
    assert_int_equal(last_held_id(), other);
    crowd_complete(&crowd, 1);
    assert_starts_in(100, id, '2');
    assert_int_equal(crowd.runs[0], 1);
}

static void test_edits_postpone_a_blocked_job_up_to_the_maximum(void **state)
{
    (void)state;
    crowd_hello(&crowd, 5, 5);
    submit_debounced("0", 0);
    advance_ms(100);
    uint64_t id = submit_debounced("1", 0);
    advance_ms(500);
    submit_debounced("2", 0);
    crowd_complete(&crowd, 1);
    for (int i = 0; i < 9; i++) {
        advance_ms(50);
        submit_debounced("3", 0);
    }
    assert_starts_in(50, id, '3');
}

static void test_a_postponed_start_outlasts_a_restart_but_not_an_order_to_run(void **state)
{
    (void)state;
    uint64_t id = submit_debounced("1", 0);
    advance_ms(100);
    submit_debounced("2", 0);
    crash_and_restart();
    crowd_hello(&crowd, 5, 5);
    advance_ms(10);
    assert_int_equal(crowd.held_count, 0);
    submit_debounced("3", 0);
    send_order(PARKED_RUN_DELAYED, id);
    assert_int_equal(last_held_id(), id);
}

static void test_a_postponed_start_uses_up_no_rate(void **state)
{
    (void)state;
    struct limit_row to = {LIMIT_OF_KIND, slice_str("a"), .limit = rate_per_second(1)};
    step_and_settle(
        (struct event){.type = EV_LIMIT_SET, .route = CLIENT, .limit_set = {LIMIT_RATE, to}});
    uint64_t id = submit_debounced("1", 0);
    advance_ms(100);
    submit_debounced("2", 0);
    crowd_hello(&crowd, 5, 5);
    assert_starts_in(100, id, '2');
}

static void test_a_debounced_job_expires_at_the_latest_of_its_expiries(void **state)
{
    static const struct {
        uint64_t first_ms, second_ms, worker_ms; /* the second edit comes after 90 ms */
        bool runs;
    } cases[] = {{150, 150, 149, true}, {150, 150, 150, false}, {150, 0, 5000, true},
                 {0, 150, 5000, true},  {900, 150, 800, true},  {900, 150, 810, false}};
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        submit_debounced("1", cases[i].first_ms);
        advance_ms(90);
        submit_debounced("2", cases[i].second_ms);
        advance_ms(cases[i].worker_ms);
        crowd_hello(&crowd, 5, 5);
        assert_int_equal(crowd.held_count, cases[i].runs);
        tear_down(state);
        set_up(state);
    }
}

static void test_a_job_does_not_expire_while_its_edit_is_being_stored(void **state)
{
    (void)state;
    struct job_text job = {"2", .unique = "u"};
    struct submit_text text = {.number = 2,
                               .queue = "q",
                               .kind = "a",
                               .priority = PRIORITY_DEFAULT,
                               .spec = job_spec_default,
                               .jobs = &job,
                               .count = 1};
    text.spec.debounce_ms = 100;
    crowd_hello(&crowd, 5, 5);
    uint64_t id = submit_debounced("1", 101);
    advance_ms(99);
    struct event e = event_submit(CLIENT, &text);
    harness_step(&crowd.h, &e);
    event_release(&e);
    harness_step(&crowd.h, &(struct event){.type = EV_TURN});
    harness_advance(&crowd.h, 2, false);
    harness_settle(&crowd.h);
    assert_starts_in(98, id, '2');
}

static void test_prefetching_does_not_starve_a_unique_job(void **state)
{
    (void)state;
    crowd_submit(&crowd, "b", 100, 1, 0);
    crowd_hello(&crowd, 1, 4);
    uint64_t unique = submit((struct jobs){.unique = "u", .urgent = true});
    for (int i = 0; i < 4; i++)
        crowd_complete(&crowd, 1);
    assert_int_equal(crowd.held[0], unique);
}

int main(void)
{
#define TEST(test) cmocka_unit_test_setup_teardown(test, set_up, tear_down)
    const struct CMUnitTest tests[] = {
        TEST(test_a_lone_group_gets_all_slots_and_its_backlog_no_memory),
        TEST(test_a_newcomer_takes_the_second_free_slot_and_soon_half_of_them),
        TEST(test_a_limit_of_the_queue_does_not_make_a_newcomer_wait),
        TEST(test_blocked_jobs_go_before_less_urgent_ones),
        TEST(test_limits_apply_to_jobs_that_wait_and_outlast_a_restart),
        TEST(test_a_rate_is_used_and_never_exceeded),
        TEST(test_a_released_job_waits_for_the_rate_again),
        TEST(test_a_hold_stops_one_group_and_costs_nothing),
        TEST(test_a_cancelled_run_keeps_its_slot_until_it_stops),
        TEST(test_an_ordered_job_runs_alone_until_it_has_stopped),
        TEST(test_ordered_jobs_take_one_commit_each_whatever_their_priority),
        TEST(test_an_ordered_job_keeps_its_place_while_it_fails_and_is_parked),
        TEST(test_with_skip_parked_a_retried_job_waits_for_the_one_that_runs),
        TEST(test_a_job_that_losses_have_parked_is_not_adopted),
        TEST(test_running_a_job_now_skips_no_limit),
        TEST(test_blocked_jobs_that_are_cancelled_or_expire_leave_the_line),
        TEST(test_a_job_in_memory_starts_with_the_latest_args),
        TEST(test_an_edit_postpones_a_ready_job_and_frees_its_slot_and_group),
        TEST(test_edits_postpone_a_blocked_job_up_to_the_maximum),
        TEST(test_a_postponed_start_outlasts_a_restart_but_not_an_order_to_run),
        TEST(test_a_postponed_start_uses_up_no_rate),
        TEST(test_a_debounced_job_expires_at_the_latest_of_its_expiries),
        TEST(test_a_job_does_not_expire_while_its_edit_is_being_stored),
        TEST(test_prefetching_does_not_starve_a_unique_job),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
