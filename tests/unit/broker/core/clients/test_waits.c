/* Many WAITs for the same job, and for the same job many times: they leave without looking for each
 * other. And ends that nobody waits for, which join the next commit. */

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "broker/core/state.h"
#include "proto/base/os/clock.h"
#include "tests/unit/broker/core/crowd.h"

#define WAITS   400
#define IDS     1000
#define MOST_MS 60000 /* it takes a second; looking through all the others, many minutes */

static struct crowd crowd;
static uint32_t answers;

static void on_action(const struct action *action)
{
    answers += action->type == ACT_REPLY_JOBS;
}

static void start(void)
{
    struct core_options options = CORE_OPTIONS_DEFAULT;
    crowd_start(&crowd, &options);
    crowd.on_action = on_action;
    answers = 0;
    crowd_submit(&crowd, "k", 2, 10, 0);
    crowd_hello(&crowd, 4, 4);
    harness_settle(&crowd.h);
    assert_int_equal(crowd.held_count, 2);
}

/* Each asks for the first job all the time, and at its end for the other one. */
static void ask(uint32_t hold_ms)
{
    uint64_t ids[IDS];
    for (uint32_t i = 0; i < IDS; i++)
        ids[i] = crowd.held[i == IDS - 1];
    for (uint32_t i = 0; i < WAITS; i++) {
        struct event e = event_ids(EV_WAIT, 1, ids, IDS);
        e.request = i + 1;
        e.ids.hold_ms = hold_ms;
        harness_step(&crowd.h, &e);
        event_release(&e);
    }
    harness_settle(&crowd.h);
    assert_int_equal(answers, 0);
    assert_int_equal(crowd.h.core->waited_ids, WAITS * IDS);
}

static void all_answered(uint64_t since_ms)
{
    harness_settle(&crowd.h);
    assert_int_equal(answers, WAITS);
    assert_int_equal(crowd.h.core->waited_ids, 0);
    assert_int_equal(crowd.h.core->waiters.count, 0);
    assert_in_range(clock_ms() - since_ms, 0, MOST_MS);
    crowd_stop(&crowd);
}

static void test_time_is_over(void **state)
{
    (void)state;
    start();
    ask(2000);
    uint64_t since = clock_ms();
    harness_advance(&crowd.h, 2500, true);
    all_answered(since);
}

static void test_jobs_end(void **state)
{
    (void)state;
    start();
    ask(60000);
    uint64_t since = clock_ms();
    crowd_complete(&crowd, 1);
    harness_settle(&crowd.h);
    crowd_complete(&crowd, 1);
    all_answered(since);
}

/* ---- ends that nobody waits for ---- */

static uint64_t acked; /* the last RESULTS */

static void note_ack(const struct action *action)
{
    if (action->type == ACT_RESULTS_ACK)
        acked = action->number;
}

static int start_delaying(void **state)
{
    struct core_options options = CORE_OPTIONS_DEFAULT;
    (void)state;
    options.end_delay_ms = END_DELAY_MS;
    crowd_start(&crowd, &options);
    crowd.on_action = note_ack;
    acked = 0;
    crowd_hello(&crowd, 200, 200);
    crowd_submit(&crowd, "k", 2, 10, 0);
    return 0;
}

static int stop(void **state)
{
    (void)state;
    crowd_stop(&crowd);
    return 0;
}

/* Leaves its read at the store. */
static void wait_for(uint64_t id)
{
    struct event e = event_ids(EV_WAIT, 1, &id, 1);
    e.ids.hold_ms = 1000;
    harness_step(&crowd.h, &e);
    event_release(&e);
    harness_turn(&crowd.h);
}

static void test_a_lone_job_costs_one_commit(void **state)
{
    (void)state;
    uint64_t before = crowd.h.core->stats.batches;
    for (uint64_t i = 1; i <= 100; i++) {
        crowd_complete(&crowd, 1);
        assert_int_equal(acked, i - 1);
        crowd_submit(&crowd, "k", 1, 10, 0);
        assert_int_equal(acked, i);
    }
    assert_int_equal(crowd.h.core->stats.batches - before, 100);
}

static void test_later_ends_do_not_prolong_the_delay(void **state)
{
    (void)state;
    crowd_complete(&crowd, 1);
    harness_advance(&crowd.h, END_DELAY_MS - 1, true);
    crowd_complete(&crowd, 1);
    assert_int_equal(acked, 0);
    harness_advance(&crowd.h, 1, true);
    assert_int_equal(acked, 2);
}

static void test_the_delay_begins_when_the_store_is_idle(void **state)
{
    (void)state;
    harness_ask(&crowd.h, 1, 1, &(struct op){.type = OP_IDLE});
    harness_turn(&crowd.h);
    struct event e =
        event_results(2, crowd.hello, 1, &(struct result_text){.id = crowd.held[0], .run = 1}, 1);
    harness_step(&crowd.h, &e);
    event_release(&e);
    harness_advance(&crowd.h, 10 * END_DELAY_MS, false);
    harness_settle(&crowd.h);
    assert_int_equal(acked, 0);
    harness_advance(&crowd.h, END_DELAY_MS, true);
    assert_int_equal(acked, 1);
}

static void test_a_wait_hurries_the_ends_of_its_worker(void **state)
{
    (void)state;
    wait_for(crowd.held[1]);
    crowd_complete(&crowd, 1); /* arrives before the WAIT is known */
    assert_int_equal(acked, 1);
    crowd_submit(&crowd, "k", 1, 10, 0);
    crowd_complete(&crowd, 1); /* its own job */
    assert_int_equal(acked, 2);
    crowd_submit(&crowd, "k", 1, 10, 0);
    wait_for(crowd.held[1]);
    harness_settle(&crowd.h);
    crowd_complete(&crowd, 1); /* the worker would keep the next result back */
    assert_int_equal(acked, 3);
}

static void test_a_done_is_not_delayed(void **state)
{
    (void)state;
    crowd.notify = true;
    crowd_submit(&crowd, "k", 1, 10, 0);
    crowd_complete(&crowd, 3);
    assert_int_equal(acked, 1);
}

static void test_a_worker_without_credit_is_not_delayed(void **state)
{
    (void)state;
    crowd_complete(&crowd, 1);
    assert_int_equal(acked, 0);
    crowd_credit(&crowd, 0);
    assert_int_equal(acked, 1);
}

static void test_many_ends_are_not_delayed(void **state)
{
    (void)state;
    crowd_submit(&crowd, "k", DELAYED_JOBS_MAX, 10, 0);
    crowd_complete(&crowd, crowd.held_count);
    assert_int_equal(acked, 1);
}

#define DELAYING(test) cmocka_unit_test_setup_teardown(test, start_delaying, stop)

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_time_is_over),
        cmocka_unit_test(test_jobs_end),
        DELAYING(test_a_lone_job_costs_one_commit),
        DELAYING(test_later_ends_do_not_prolong_the_delay),
        DELAYING(test_the_delay_begins_when_the_store_is_idle),
        DELAYING(test_a_wait_hurries_the_ends_of_its_worker),
        DELAYING(test_a_done_is_not_delayed),
        DELAYING(test_a_worker_without_credit_is_not_delayed),
        DELAYING(test_many_ends_are_not_delayed),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
