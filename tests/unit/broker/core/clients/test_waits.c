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

static int tear_down(void **state)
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

static void test_a_worker_that_awaits_acks_is_not_delayed(void **state)
{
    (void)state;
    CONTAINER_OF(crowd.h.core->sessions.next, struct session, link)->awaits_acks = true;
    crowd_complete(&crowd, 1);
    assert_int_equal(acked, 1);
}

static void test_many_ends_are_not_delayed(void **state)
{
    (void)state;
    crowd_submit(&crowd, "k", DELAYED_JOBS_MAX, 10, 0);
    crowd_complete(&crowd, crowd.held_count);
    assert_int_equal(acked, 1);
}

static void step_and_settle(struct event e)
{
    harness_step(&crowd.h, &e);
    event_release(&e);
    harness_settle(&crowd.h);
}

static void limit_kind(const char *kind, struct limit limit)
{
    struct limit_row to = {.scope = LIMIT_OF_KIND, .name = slice_str(kind), .limit = limit};
    step_and_settle((struct event){
        .type = EV_LIMIT_SET, .route = 1, .limit_set = {LIMIT_CONCURRENCY | LIMIT_RATE, to}});
}

/* Leaves an end that waits for a commit. */
static void delay_an_end(void)
{
    crowd_submit(&crowd, "k", 1, 10, 0);
    crowd_complete(&crowd, 1);
    assert_int_equal(acked, crowd.results - 1);
}

static void test_jobs_40_ms_apart_cost_one_commit_each(void **state)
{
    (void)state;
    for (int i = 0; i < 10; i++) {
        delay_an_end();
        harness_advance(&crowd.h, 40, true);
        assert_int_equal(acked, crowd.results - 1);
    }
}

static void test_a_request_after_the_end_hurries_it(void **state)
{
    static const enum event_type types[] = {EV_WAIT, EV_GET, EV_CANCEL};
    (void)state;
    for (size_t i = 0; i < sizeof types / sizeof types[0]; i++) {
        uint64_t id = crowd.held[0];
        delay_an_end();
        step_and_settle(event_ids(types[i], 1, &id, 1));
        assert_int_equal(acked, crowd.results);
    }
    delay_an_end();
    step_and_settle((struct event){.type = EV_QUEUES, .route = 1});
    assert_int_equal(acked, crowd.results);
    delay_an_end();
    step_and_settle((struct event){.type = EV_DRAIN, .route = 1, .drain = {slice_str("w"), true}});
    assert_int_equal(acked, crowd.results);
}

static void expect_no_delay(const char *kind, struct job_text job, struct job_spec spec)
{
    struct submit_text text = {.number = ++crowd.submitted,
                               .queue = "q",
                               .kind = kind,
                               .spec = spec,
                               .jobs = &job,
                               .count = 1};
    job.args = "x";
    step_and_settle(event_submit(1, &text));
    assert_int_equal(crowd.held_count, 1);
    crowd_complete(&crowd, 1);
    assert_int_equal(acked, crowd.results);
}

static void test_ends_that_other_jobs_depend_on_are_not_delayed(void **state)
{
    struct job_spec ordered = job_spec_default, unique = ordered, member = ordered;
    (void)state;
    ordered.ordered = unique.unique_until = 1;
    member.batch = slice_str("b");
    crowd_complete(&crowd, 2);
    expect_no_delay("k", (struct job_text){.group = "g"}, ordered);
    expect_no_delay("k", (struct job_text){.group = "u", .unique = "u"}, unique);
    expect_no_delay("k", (struct job_text){0}, member);
    limit_kind("limited", (struct limit){.capped = true, .concurrency = 1});
    expect_no_delay("limited", (struct job_text){0}, job_spec_default);
}

static void test_other_outcomes_are_not_delayed(void **state)
{
    static const uint8_t outcomes[] = {OUTCOME_FAILED,  OUTCOME_TIMEOUT,   OUTCOME_PARKED,
                                       OUTCOME_SNOOZED, OUTCOME_DISCARDED, OUTCOME_RELEASED};
    (void)state;
    crowd_submit(&crowd, "k", sizeof outcomes, 10, 0);
    for (size_t i = 0; i < sizeof outcomes; i++) {
        struct result_text result = {.id = crowd.held[i], .run = 1, .outcome = outcomes[i]};
        step_and_settle(event_results(2, crowd.hello, ++crowd.results, &result, 1));
        assert_int_equal(acked, crowd.results);
    }
}

/* A job under a rate is not prefetched, so the worker's credit does not run out. */
static void test_a_job_that_needs_a_free_slot_hurries_the_ends(void **state)
{
    (void)state;
    crowd_return(&crowd, 1, 200);
    limit_kind("rated", (struct limit){.rate_count = 100, .rate_period_ms = 1000});
    crowd_submit(&crowd, "rated", 1, 10, 0);
    assert_int_equal(crowd.held_count, 2);
    crowd_complete(&crowd, 1);
    assert_int_equal(acked, 1);
}

static void test_a_watcher_of_the_feed_shortens_the_delay(void **state)
{
    (void)state;
    step_and_settle((struct event){.type = EV_WATCH, .watch.topics = 1u << TOPIC_JOB_COMPLETED});
    delay_an_end();
    harness_advance(&crowd.h, WATCHED_END_DELAY_MS, true);
    assert_int_equal(acked, 1);
}

#define DELAYING(test) cmocka_unit_test_setup_teardown(test, start_delaying, tear_down)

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
        DELAYING(test_a_worker_that_awaits_acks_is_not_delayed),
        DELAYING(test_many_ends_are_not_delayed),
        DELAYING(test_jobs_40_ms_apart_cost_one_commit_each),
        DELAYING(test_a_request_after_the_end_hurries_it),
        DELAYING(test_ends_that_other_jobs_depend_on_are_not_delayed),
        DELAYING(test_other_outcomes_are_not_delayed),
        DELAYING(test_a_job_that_needs_a_free_slot_hurries_the_ends),
        DELAYING(test_a_watcher_of_the_feed_shortens_the_delay),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
