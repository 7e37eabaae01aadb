/* test_limiter.c: limits and holds of queues and kinds, in virtual time. */

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

#include "broker/core/inspect/health.h"
#include "broker/core/state.h"
#include "tests/unit/broker/core/crowd.h"

#define CLIENT 1
#define WORKER 2

static struct crowd crowd;
static enum limit_scope scope; /* most tests run for both the queue q and the kind a */
static struct queue_view queue;
static struct limit_view last_limit;
static uint32_t limit_count, commits;

static void record_queue_or_limit_reply(const struct action *a)
{
    if (a->type == ACT_REPLY_QUEUES)
        queue = a->reply.queues[0];
    if (a->type == ACT_REPLY_LIMITS && (limit_count = a->limits.count))
        last_limit = a->limits.views[0];
}

static void count_store_ops(const struct batch *b)
{
    for (uint32_t i = 0; i < b->op_count; i++)
        commits += b->ops[i].type != OP_IDLE && b->ops[i].type != OP_CLIENT;
}

static int set_up(void **state)
{
    struct core_options options = CORE_OPTIONS_DEFAULT;
    options.lease_ms = options.heartbeat_ms = 100 * (uint64_t)HOLD_MAX_MS; /* no lease ends */
    scope = *(enum limit_scope *)*state;
    crowd_start(&crowd, &options);
    crowd.on_action = record_queue_or_limit_reply;
    crowd.on_committed = count_store_ops;
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    crowd_stop(&crowd);
    return 0;
}

static void step_and_settle(struct event e)
{
    harness_step(&crowd.h, &e);
    harness_settle(&crowd.h);
}

static void advance_ms(uint64_t ms)
{
    harness_advance(&crowd.h, ms, true);
}

static void change_limit(uint8_t parts, struct limit limit, uint64_t hold_ms)
{
    struct limit_row to = {.scope = (uint8_t)scope,
                           .name = slice_str(scope == LIMIT_OF_KIND ? "a" : "q"),
                           .limit = limit,
                           .hold.until_ms = hold_ms};
    step_and_settle(
        (struct event){.type = EV_LIMIT_SET, .route = CLIENT, .limit_set = {parts, to}});
}

static void set_concurrency(uint32_t most)
{
    change_limit(LIMIT_CONCURRENCY, (struct limit){.capped = true, .concurrency = most}, 0);
}

static void set_rate(uint32_t per_s)
{
    change_limit(LIMIT_RATE, (struct limit){.rate_count = per_s, .rate_period_ms = 1000}, 0);
}

static void send_question(enum event_type type)
{
    step_and_settle((struct event){.type = type, .route = CLIENT});
}

/* The worker snoozes its last job with a hold. */
static uint64_t snooze_with_hold(uint64_t ms, enum hold_scope what, uint32_t runs_ago)
{
    uint32_t at = --crowd.held_count;
    struct result_text text = {
        .id = crowd.held[at], .run = crowd.runs[at] - runs_ago, .outcome = OUTCOME_SNOOZED};
    struct detail detail = {.exit_status = -1, .delay_ms = ms, .has_delay = true, .hold = what};
    struct event e = event_results(WORKER, crowd.hello, ++crowd.results, &text, 1);
    e.results.details = &detail;
    step_and_settle(e);
    event_release(&e);
    return text.id;
}

static enum hold_scope hold_scope_for_tested_limit(void)
{
    return scope == LIMIT_OF_KIND ? HOLD_GROUP : HOLD_QUEUE; /* these jobs have no group */
}

static void crash_and_restart(void)
{
    harness_crash(&crowd.h);
    harness_settle(&crowd.h);
    crowd_greet(&crowd);
}

static void test_concurrency_counts_prefetched_and_stopping_jobs(void **state)
{
    (void)state;
    set_concurrency(5); /* before queue and kind exist */
    crowd_submit(&crowd, "a", 50, 8, 0);
    crowd_hello(&crowd, 2, 20);
    assert_int_equal(crowd.given, 5);
    struct event cancel = event_ids(EV_CANCEL, CLIENT, crowd.held, 1);
    step_and_settle(cancel);
    event_release(&cancel);
    assert_int_equal(crowd.given, 5);
    crowd_complete(&crowd, 2);
    assert_int_equal(crowd.given, 7);
    send_question(EV_LIMITS);
    assert_int_equal(last_limit.used, 5);
}

static void test_a_change_applies_to_jobs_that_run_and_wait(void **state)
{
    (void)state;
    crowd_submit(&crowd, "a", 50, 8, 0);
    crowd_hello(&crowd, 10, 10);
    set_concurrency(3);
    assert_int_equal(last_limit.used, 10);
    crowd_complete(&crowd, 7);
    assert_int_equal(crowd.held_count, 3);
    set_concurrency(6);
    assert_int_equal(crowd.held_count, 6);
    set_concurrency(0);
    crowd_complete(&crowd, 6);
    assert_int_equal(crowd.held_count, 0);
    change_limit(LIMIT_CONCURRENCY, (struct limit){0}, 0);
    assert_int_equal(crowd.held_count, 10);
    crash_and_restart();
    send_question(EV_LIMITS);
    assert_int_equal(limit_count, 0);
}

static void test_other_kinds_pass_a_full_kind(void **state)
{
    (void)state;
    set_concurrency(1);
    crowd_submit(&crowd, "a", 5, 8, 0);
    crowd_submit(&crowd, "b", 5, 8, 0);
    crowd_hello(&crowd, 10, 10);
    assert_int_equal(crowd.given, scope == LIMIT_OF_KIND ? 6 : 1);
}

static void test_a_rate_is_used_and_never_exceeded(void **state)
{
    (void)state;
    for (int i = 0; i < 3; i++)
        crowd_submit(&crowd, "a", 500, 8, 0);
    set_rate(7);
    crowd_hello(&crowd, 2000, 2000);
    for (uint64_t ms = 0; ms <= 2000; ms += 50, advance_ms(50))
        assert_in_range(crowd.given, 1 + ms * 699 / 100000, 1 + ms * 7 / 1000);
    set_rate(1000); /* with a burst of 100 */
    advance_ms(1000);
    assert_in_range(crowd.given, 15 + 999, 15 + 1100);
}

static void test_a_faster_rate_forgives_the_wait_of_a_slow_one(void **state)
{
    (void)state;
    change_limit(LIMIT_RATE, (struct limit){.rate_count = 1, .rate_period_ms = 3600000}, 0);
    crowd_submit(&crowd, "a", 5, 8, 0);
    crowd_hello(&crowd, 5, 5);
    set_rate(10);
    advance_ms(100);
    assert_int_equal(crowd.given, 2);
}

/* Nor may prefetched jobs without a rate take the slot that a job under the rate waits for. */
static void test_nothing_under_a_rate_is_prefetched(void **state)
{
    (void)state;
    set_rate(1000);
    crowd_submit(&crowd, "a", 3, 8, 0);
    crowd_submit(&crowd, "b", 20, 8, 0);
    crowd_hello(&crowd, 2, 10);
    assert_int_equal(crowd.given, 2);
    crowd_complete(&crowd, 1);
    assert_int_equal(crowd.held_count, scope == LIMIT_OF_KIND ? 10 : 2);
}

static void test_a_slow_disk_does_not_bunch_starts(void **state)
{
    (void)state;
    const struct job_text job = {.args = "1"}, jobs[] = {job, job, job, job, job};
    struct submit_text text = {.number = 1, .queue = "q", .kind = "a", .jobs = jobs, .count = 5};
    text.spec = job_spec_default;
    text.spec.total_timeout_ms = 60000; /* its first start is committed */
    set_rate(10);
    struct event e = event_submit(CLIENT, &text);
    step_and_settle(e);
    event_release(&e);
    crowd_hello(&crowd, 5, 5);
    harness_advance(&crowd.h, 1000, false);
    harness_settle(&crowd.h);
    advance_ms(99);
    assert_int_equal(crowd.given, 2);
    advance_ms(1);
    assert_int_equal(crowd.given, 3);
}

static void test_after_a_restart_concurrency_waits_for_all_workers(void **state)
{
    (void)state;
    set_concurrency(2);
    crowd_submit(&crowd, "a", 50, 8, 0);
    crowd_hello(&crowd, 2, 2);
    crash_and_restart();
    /* Another worker takes the place of the one that still runs two jobs. */
    struct slice q = slice_str("q"), any = slice_str("*");
    struct event hello =
        event_hello(WORKER, &(struct hello_text){.session = (const uint8_t *)"a second worker",
                                                 .number = 1,
                                                 .results_next = 1,
                                                 .parts = 1,
                                                 .slots = 9,
                                                 .name = "x",
                                                 .queues = &q,
                                                 .kinds = &any,
                                                 .queue_count = 1,
                                                 .kind_count = 1});
    step_and_settle(hello);
    event_release(&hello);
    crowd_credit(&crowd, 9);
    advance_ms(crowd.h.options.restart_grace_ms - 1);
    assert_int_equal(crowd.given, 2);
    advance_ms(2);
    assert_int_equal(crowd.given, 4);
}

/* Jobs in doubt get an attempt if their worker does not come back. */
static void test_jobs_that_are_held_back_are_not_in_doubt_after_a_crash(void **state)
{
    (void)state;
    set_concurrency(0);
    crowd_hello(&crowd, 100, 100);
    crowd_submit(&crowd, "a", 100, 8, 0);
    crash_and_restart();
    assert_int_equal(crowd.h.core->doubt_count, 0);
    crowd_hello(&crowd, 100, 100);
    set_concurrency(2);
    assert_int_equal(crowd.given, 2);
    crash_and_restart();
    assert_in_range(crowd.h.core->doubt_count, 2, 6);
}

static void test_after_a_restart_a_rate_has_nothing_saved_up(void **state)
{
    (void)state;
    set_rate(100);
    crowd_submit(&crowd, "a", 50, 8, 0);
    crash_and_restart();
    crowd_hello(&crowd, 50, 50);
    assert_int_equal(crowd.given, 0);
    advance_ms(30);
    assert_int_equal(crowd.given, 3);
}

static void test_a_hold_outlasts_a_restart_and_costs_nothing(void **state)
{
    (void)state;
    crowd_submit(&crowd, "a", 9, 8, 0);
    crowd_hello(&crowd, 2, 2);
    uint64_t id = snooze_with_hold(30000, hold_scope_for_tested_limit(), 0);
    snooze_with_hold(20000, hold_scope_for_tested_limit(), 0); /* the later one wins */
    send_question(EV_QUEUES);
    assert_int_equal(queue.holds, 2);
    crash_and_restart();
    crowd_return(&crowd, 2, 2);
    send_question(EV_LIMITS);
    assert_int_equal(last_limit.row.scope, scope);
    assert_int_equal(last_limit.row.hold.by, id);
    assert_int_equal(last_limit.row.hold.until_ms, harness_wall_ms(&crowd.h) + 30000);
    advance_ms(1000);
    commits = 0;
    advance_ms(18000);
    assert_int_equal(commits, 0);
    advance_ms(10999);
    assert_int_equal(crowd.given, 2);
    advance_ms(1);
    assert_int_equal(crowd.given, 4);
    crash_and_restart();
    assert_int_equal(crowd.h.boot.limit_count, 0);
}

static void test_a_hold_lasts_at_most_a_day_and_can_be_lifted(void **state)
{
    (void)state;
    crowd_submit(&crowd, "a", 9, 8, 0);
    crowd_hello(&crowd, 1, 1);
    snooze_with_hold(3 * (uint64_t)HOLD_MAX_MS, hold_scope_for_tested_limit(), 0);
    send_question(EV_LIMITS);
    assert_int_equal(last_limit.row.hold.until_ms, harness_wall_ms(&crowd.h) + HOLD_MAX_MS);
    change_limit(LIMIT_HOLD, (struct limit){0}, 0);
    assert_int_equal(crowd.given, 2);
}

static void test_holds_by_hand_are_limited_in_number_and_those_of_handlers_are_not(void **state)
{
    (void)state;
    for (int i = 0; i <= LIMITS_MAX; i++) {
        char name[16];
        snprintf(name, sizeof name, "n%d", i);
        struct limit_row to = {(uint8_t)scope, slice_str(name), .hold.until_ms = HOLD_MAX_MS};
        step_and_settle(
            (struct event){.type = EV_LIMIT_SET, .route = CLIENT, .limit_set = {LIMIT_HOLD, to}});
    }
    crowd_submit(&crowd, "a", 9, 8, 0);
    crowd_hello(&crowd, 1, 1);
    snooze_with_hold(1000, hold_scope_for_tested_limit(), 0);
    send_question(EV_LIMITS);
    assert_int_equal(limit_count, LIMITS_MAX + 1);
    assert_int_equal(crowd.given, 1);
}

static void test_a_stale_result_sets_no_hold(void **state)
{
    (void)state;
    crowd_submit(&crowd, "a", 9, 8, 0);
    crowd_hello(&crowd, 1, 1);
    snooze_with_hold(1000, hold_scope_for_tested_limit(), 1);
    send_question(EV_LIMITS);
    assert_int_equal(limit_count, 0);
}

static void test_a_limit_that_binds_is_no_stall_and_no_lack_of_workers(void **state)
{
    (void)state;
    struct health health;
    set_concurrency(2);
    crowd_submit(&crowd, "a", 9, 8, 0);
    crowd_hello(&crowd, 5, 5);
    advance_ms(20000);
    core_get_health(crowd.h.core, &health);
    assert_int_equal(health.count, 0);
    send_question(EV_QUEUES);
    assert_int_equal(queue.oldest_ready_ms, 20000);
    assert_int_equal(queue.oldest_waiting_ms, 0);
    set_concurrency(6); /* now the worker is too small */
    advance_ms(1000);
    send_question(EV_QUEUES);
    assert_int_equal(queue.oldest_waiting_ms, 21000);
    step_and_settle(
        (struct event){.type = EV_PAUSE, .route = CLIENT, .pause = {slice_str("q"), true}});
    send_question(EV_QUEUES);
    assert_int_equal(queue.oldest_waiting_ms, 0);
}

static void test_a_group_that_waits_for_its_turn_waits_for_a_worker(void **state)
{
    (void)state;
    const struct job_text job = {.args = "1", .group = "g"}, jobs[] = {job, job, job};
    struct submit_text text = {.number = 1, .queue = "q", .kind = "a", .jobs = jobs, .count = 3};
    text.spec = job_spec_default;
    struct event e = event_submit(CLIENT, &text);
    step_and_settle(e);
    event_release(&e);
    crowd_hello(&crowd, 1, 1);
    advance_ms(5000);
    send_question(EV_QUEUES);
    assert_int_equal(queue.oldest_waiting_ms, 5000);
    crash_and_restart(); /* with no job in memory but the one that runs */
    crowd_return(&crowd, 1, 0);
    send_question(EV_QUEUES);
    assert_int_equal(queue.oldest_waiting_ms, 5000);
}

static void test_a_count_below_zero_fails_the_core(void **state)
{
    (void)state;
    struct core *core = crowd.h.core;
    struct limit_change change = {LIMIT_CONCURRENCY,
                                  {LIMIT_OF_KIND, slice_str("idle"), .limit.capped = true}};
    assert_int_equal(limiter_change(core, &change), WHY_NONE);
    limiter_update_usage(core, limiter_find(core, LIMIT_OF_KIND, change.to.name),
                         LIMITED_FREES_SLOT);
    assert_true(core->failed);
}

static void test_the_largest_rates_do_not_overflow(void **state)
{
    (void)state;
    const uint64_t now = HARNESS_START_WALL_MS, year = 31622400000;
    struct limit slow = {.rate_count = 1, .rate_period_ms = year, .burst = 1000000};
    struct limit fast = {.rate_count = 1000000000, .rate_period_ms = 1};
    assert_true(rate_next_start_ms(&slow, rate_max_paid_ns(&slow, now), 0) > now);
    assert_true(rate_next_start_ms(&slow, rate_charge(&slow, 0, now), 0) <= now);
    assert_true(rate_next_start_ms(&fast, rate_charge(&fast, 0, now), 0) <= now);
}

int main(void)
{
    static enum limit_scope of_queue = LIMIT_OF_QUEUE, of_kind = LIMIT_OF_KIND;
#define BOTH(test)                                                                                 \
    {#test " (queue)", test, set_up, tear_down, &of_queue},                                        \
    {                                                                                              \
#test " (kind)", test, set_up, tear_down, &of_kind                                         \
    }
    const struct CMUnitTest tests[] = {
        BOTH(test_concurrency_counts_prefetched_and_stopping_jobs),
        BOTH(test_a_change_applies_to_jobs_that_run_and_wait),
        BOTH(test_other_kinds_pass_a_full_kind),
        BOTH(test_a_rate_is_used_and_never_exceeded),
        BOTH(test_a_faster_rate_forgives_the_wait_of_a_slow_one),
        BOTH(test_nothing_under_a_rate_is_prefetched),
        BOTH(test_a_slow_disk_does_not_bunch_starts),
        BOTH(test_after_a_restart_concurrency_waits_for_all_workers),
        BOTH(test_jobs_that_are_held_back_are_not_in_doubt_after_a_crash),
        BOTH(test_after_a_restart_a_rate_has_nothing_saved_up),
        BOTH(test_a_hold_outlasts_a_restart_and_costs_nothing),
        BOTH(test_a_hold_lasts_at_most_a_day_and_can_be_lifted),
        BOTH(test_holds_by_hand_are_limited_in_number_and_those_of_handlers_are_not),
        BOTH(test_a_stale_result_sets_no_hold),
        BOTH(test_a_limit_that_binds_is_no_stall_and_no_lack_of_workers),
        cmocka_unit_test_prestate_setup_teardown(
            test_a_group_that_waits_for_its_turn_waits_for_a_worker, set_up, tear_down, &of_queue),
        cmocka_unit_test_prestate_setup_teardown(test_a_count_below_zero_fails_the_core, set_up,
                                                 tear_down, &of_queue),
        cmocka_unit_test(test_the_largest_rates_do_not_overflow),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
