/* test_start_failures.c: a host that cannot start its jobs. The tests check how long it is paused,
 * that the broker counts as healthy meanwhile, and that many failing kinds do not block another. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

#include "broker/core/state.h"
#include "tests/unit/broker/core/crowd.h"

#define KINDS 300

static struct crowd crowd;

static void start_core_with_worker(uint32_t slots)
{
    struct core_options options = CORE_OPTIONS_DEFAULT;
    options.heartbeat_ms = 600000; /* the worker sends no heartbeats */
    options.lease_ms = 3600000;
    crowd_start(&crowd, &options);
    crowd_hello(&crowd, slots, slots);
}

/* Reports `outcome` for all jobs that the worker holds. */
static void report_all_held(enum outcome outcome, const char *code)
{
    static struct result_text texts[CROWD_HELD_MOST];
    uint32_t count = crowd.held_count;
    assert_int_not_equal(count, 0);
    for (uint32_t i = 0; i < count; i++)
        texts[i] = (struct result_text){
            .id = crowd.held[i], .run = crowd.runs[i], .outcome = outcome, .code = code};
    crowd.held_count = 0;
    for (uint32_t at = 0, most; at < count; at += most) {
        most = count - at < BATCH_JOBS_MAX ? count - at : BATCH_JOBS_MAX;
        struct event e = event_results(2, crowd.hello, ++crowd.results, texts + at, most);
        harness_step(&crowd.h, &e);
        event_release(&e);
    }
    harness_settle(&crowd.h);
}

static void assert_no_health_problems(void)
{
    struct health health;
    core_get_health(crowd.h.core, &health);
    assert_int_equal(health.count, 0);
}

static void pauses_after_start_failures_double_up_to_a_minute(void **unused)
{
    static const uint32_t seconds[] = {1, 2, 4, 8, 16, 32, 60, 60};
    (void)unused;
    start_core_with_worker(3);
    crowd_submit(&crowd, "a", 100, 10, 0);
    report_all_held(OUTCOME_FAILED, "not_executable");
    for (size_t i = 0; i < sizeof seconds / sizeof seconds[0]; i++) {
        harness_advance(&crowd.h, seconds[i] * 1000 - 1, true);
        assert_int_equal(crowd.held_count, 0);
        assert_no_health_problems();
        harness_advance(&crowd.h, 1, true);
        assert_int_equal(crowd.held_count, 1);
        report_all_held(OUTCOME_FAILED, "cannot_start");
    }
    harness_advance(&crowd.h, 60000, true);
    report_all_held(OUTCOME_FAILED, "exit_1"); /* it ran */
    assert_int_equal(crowd.held_count, 3);
    crowd_stop(&crowd);
}

/* Now and then, it is the job and not the host that cannot start. */
static void successes_between_start_failures_prevent_a_pause(void **unused)
{
    (void)unused;
    start_core_with_worker(1);
    for (int i = 0; i < 20; i++) {
        crowd_submit(&crowd, "a", 1, 10, 0);
        for (int run = 0; run < 4; run++) /* there is no other worker to wait for */
            report_all_held(OUTCOME_FAILED, "not_executable");
        crowd_submit(&crowd, "a", 1, 10, 0);
        report_all_held(OUTCOME_COMPLETED, NULL);
    }
    assert_int_equal(crowd.given, 100);
    crowd_stop(&crowd);
}

/* There are more failing kinds than the dispatcher would skip in one search for a job. */
static void many_failing_kinds_do_not_block_another(void **unused)
{
    (void)unused;
    start_core_with_worker(KINDS * 4);
    for (int i = 0; i < KINDS; i++) {
        char kind[16];
        snprintf(kind, sizeof kind, "k%d", i);
        crowd_submit(&crowd, kind, 4, 10, 0);
    }
    assert_int_equal(crowd.held_count, KINDS * 4);
    while (crowd.held_count > 0)
        report_all_held(OUTCOME_FAILED, "cannot_start");
    crowd_submit(&crowd, "well", 1, 10, 0);
    assert_int_equal(crowd.held_count, 1);
    crowd_stop(&crowd);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(pauses_after_start_failures_double_up_to_a_minute),
        cmocka_unit_test(successes_between_start_failures_prevent_a_pause),
        cmocka_unit_test(many_failing_kinds_do_not_block_another),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
