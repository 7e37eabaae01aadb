/* test_sleep.c: which jobs come due when the machine is suspended, or its wall clock is set. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "tests/lib/events.h"
#include "tests/lib/harness.h"

#define HOUR_MS 3600000ull
#define JOBS    3

enum { CLIENT = 1, WORKER = 2 }; /* routes */

static struct harness h;
static uint32_t given;

static bool count_given_jobs(void *ctx, const struct action *a)
{
    (void)ctx;
    given += a->jobs.count;
    return true;
}

static void step_and_settle(struct event *e)
{
    harness_step(&h, e);
    event_release(e);
    harness_settle(&h);
}

static void connect_client_and_submit_delayed(void)
{
    static const struct job_text jobs[JOBS] = {{.args = "1"}, {.args = "2"}, {.args = "3"}};
    struct event hello = {.type = EV_CLIENT_HELLO, .route = CLIENT};
    hello.client_hello.session = (const uint8_t *)"client's session";
    hello.client_hello.number = 1;
    harness_step(&h, &hello);
    harness_settle(&h);
    struct event e = event_submit(CLIENT, &(struct submit_text){.number = 1,
                                                                .queue = "q",
                                                                .kind = "a",
                                                                .delay_ms = HOUR_MS,
                                                                .spec = job_spec_default,
                                                                .jobs = jobs,
                                                                .count = JOBS});
    step_and_settle(&e);
}

static void connect_worker(void)
{
    struct slice queue = slice_str("q"), kind = slice_str("*");
    struct event e =
        event_hello(WORKER, &(struct hello_text){.session = (const uint8_t *)"worker's session",
                                                 .number = 1,
                                                 .results_next = 1,
                                                 .parts = 1,
                                                 .slots = JOBS,
                                                 .name = "w",
                                                 .queues = &queue,
                                                 .kinds = &kind,
                                                 .queue_count = 1,
                                                 .kind_count = 1});
    harness_step(&h, &e);
    harness_settle(&h);
    struct event credit = {
        .type = EV_CREDIT, .route = WORKER, .credit = {.hello = 1, .credit = JOBS}};
    harness_step(&h, &credit);
    harness_settle(&h);
}

static int set_up(void **unused)
{
    static const struct harness_hooks hooks = {.jobs = count_given_jobs};
    (void)unused;
    given = 0;
    harness_start(&h, &CORE_OPTIONS_DEFAULT, &hooks, NULL);
    connect_client_and_submit_delayed();
    connect_worker();
    return 0;
}

static int tear_down(void **unused)
{
    (void)unused;
    harness_stop(&h);
    return 0;
}

/* The wall clock goes on; the monotonic one does not. */
static void suspend_for(uint64_t ms)
{
    struct event e = {.type = EV_SLEPT, .slept = {.ms = ms}};
    h.wall_offset += (int64_t)ms;
    harness_step(&h, &e);
    harness_settle(&h);
}

static void delays_go_on_while_the_machine_sleeps(void **unused)
{
    (void)unused;
    suspend_for(HOUR_MS / 2);
    suspend_for(HOUR_MS / 2 - 1000);
    assert_int_equal(given, 0);
    harness_advance(&h, 1000, true);
    assert_int_equal(given, JOBS);
}

static void setting_the_wall_clock_shortens_no_delay(void **unused)
{
    (void)unused;
    h.wall_offset += 2 * (int64_t)HOUR_MS;
    harness_advance(&h, 2000, true);
    assert_int_equal(given, 0);
}

/* A peer on the same machine was suspended too, and the broker could not hear a peer elsewhere. */
static void a_suspend_ends_no_lease(void **unused)
{
    struct core_stats stats;
    (void)unused;
    suspend_for(8 * HOUR_MS);
    harness_advance(&h, 1000, true);
    core_get_stats(h.core, &stats);
    assert_int_equal(stats.lapses, 0);
    assert_int_equal(stats.out, JOBS);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(delays_go_on_while_the_machine_sleeps, set_up, tear_down),
        cmocka_unit_test_setup_teardown(setting_the_wall_clock_shortens_no_delay, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(a_suspend_ends_no_lease, set_up, tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
