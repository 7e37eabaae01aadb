/* When the broker warns of a worker, and when it does not: the core in virtual time. */

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "broker/core/inspect/worker_health.h"
#include "broker/core/state.h"
#include "tests/unit/broker/core/crowd.h"

#define SLOTS 2
#define ROUTE 2 /* of the crowd's worker */

static struct crowd crowd;
static route_t last_route;

static int setup(void **unused)
{
    (void)unused;
    struct core_options options = CORE_OPTIONS_DEFAULT;
    crowd_start(&crowd, &options);
    crowd_submit(&crowd, "a", 100, 10, 0);
    crowd_hello(&crowd, SLOTS, SLOTS);
    last_route = ROUTE;
    return 0;
}

static int teardown(void **unused)
{
    (void)unused;
    crowd_stop(&crowd);
    return 0;
}

static void step(struct event *e)
{
    harness_step(&crowd.h, e);
    harness_settle(&crowd.h);
}

/* Only the crowd's worker sends heartbeats. */
static void pass_seconds(unsigned seconds)
{
    for (unsigned i = 0; i < seconds; i++) {
        harness_advance(&crowd.h, 1000, true);
        step(&(struct event){.type = EV_WORKER_HEARTBEAT, .route = ROUTE});
    }
}

static void release_job(uint32_t run_us)
{
    assert_true(crowd.held_count > 0);
    uint32_t last = --crowd.held_count;
    struct result_text text = {
        .id = crowd.held[last], .run = crowd.runs[last], .outcome = OUTCOME_RELEASED};
    struct event e = event_results(ROUTE, crowd.hello, ++crowd.results, &text, 1);
    e.results.run_us = slice_of(&run_us, sizeof run_us);
    step(&e);
    event_release(&e);
}

static void return_jobs(unsigned count, unsigned seconds_apart)
{
    for (unsigned i = 0; i < count; i++) {
        pass_seconds(seconds_apart);
        release_job(0);
    }
}

/* Another worker says HELLO on a new connection. */
static void connect_worker(const char *name, uint8_t process)
{
    const uint8_t session[SESSION_ID_BYTES] = {process};
    last_route++;
    struct hello_text text = {
        .session = session, .number = last_route, .parts = 1, .slots = 1, .name = name};
    struct event e = event_hello(last_route, &text);
    step(&e);
}

static void report_unresponsive(uint32_t count, uint32_t pid)
{
    step(&(struct event){
        .type = EV_CREDIT,
        .route = ROUTE,
        .credit = {.hello = crowd.hello, .busy = true, .unresponsive = {count, pid}}});
}

/* The text of the only warning, without its advice; "" if there is none. */
static const char *warning(void)
{
    static struct worker_warning found;
    unsigned count = 0;
    for (enum worker_symptom symptom = 0; symptom < SYMPTOM_COUNT; symptom++)
        count += core_symptom_summary(crowd.h.core, symptom, &found);
    assert_in_range(count, 0, 1);
    found.text[strcspn(found.text, ";")] = '\0';
    return count ? found.text : "";
}

static void returns_are_reported_until_they_stop(void **unused)
{
    (void)unused;
    return_jobs(30, 1);
    assert_string_equal(warning(), "");
    return_jobs(1, 1);
    assert_string_equal(warning(),
                        "worker w has returned 31 jobs unstarted in 30s and finished none");
    pass_seconds(29);
    assert_string_not_equal(warning(), "");
    pass_seconds(1);
    assert_string_equal(warning(), "");
}

static void a_slow_link_is_mentioned(void **unused)
{
    (void)unused;
    struct worker_warning found;
    return_jobs(4, 10);
    assert_true(core_symptom_summary(crowd.h.core, SYMPTOM_RETURNS, &found));
    assert_null(strstr(found.text, "round trip"));
    session_on(crowd.h.core, ROUTE)->flight.delay_ms = 12345;
    assert_true(core_symptom_summary(crowd.h.core, SYMPTOM_RETURNS, &found));
    assert_non_null(strstr(found.text, "its log and its network (last round trip: 12s)"));
}

static void any_run_that_ends_clears_the_returns(void **unused)
{
    (void)unused;
    return_jobs(4, 10);
    assert_string_not_equal(warning(), "");
    crowd_complete(&crowd, 1);
    assert_string_equal(warning(), "");
    return_jobs(4, 10);
    assert_string_not_equal(warning(), "");
    release_job(5);
    assert_string_equal(warning(), "");
}

static void jobs_that_never_arrive_count_as_returned(void **unused)
{
    (void)unused;
    for (int i = 0; i < 4; i++) {
        pass_seconds(10);
        crowd_hello(&crowd, SLOTS, SLOTS);
    }
    assert_string_equal(warning(),
                        "worker w has returned 8 jobs unstarted in 30s and finished none");
}

static void long_jobs_and_occasional_returns_are_fine(void **unused)
{
    (void)unused;
    return_jobs(50, 0);
    for (int i = 0; i < 120; i++) {
        pass_seconds(1);
        assert_string_equal(warning(), "");
    }
    return_jobs(5, 30);
    assert_string_equal(warning(), "");
}

static void a_worker_that_another_broker_keeps_busy_is_fine(void **unused)
{
    (void)unused;
    for (int i = 0; i < 10; i++) {
        return_jobs(1, 10);
        assert_string_equal(warning(), "");
        crowd_credit(&crowd, SLOTS - 1);
        crowd_credit(&crowd, SLOTS);
    }
}

static void reconnects_are_reported_even_between_connections(void **unused)
{
    (void)unused;
    for (int i = 0; i < 4; i++) {
        assert_string_equal(warning(), "");
        connect_worker("far", 1);
        connect_worker("farther", 2);
        pass_seconds(15); /* longer than the lease */
    }
    assert_string_equal(warning(), "worker far has reconnected 3 times in 45s");
    struct worker_warning found;
    assert_true(core_symptom_summary(crowd.h.core, SYMPTOM_RECONNECTS, &found));
    assert_string_equal(strrchr(found.text, ';'), "; 1 other worker has the same problem");
    pass_seconds(15);
    assert_string_equal(warning(), "");
}

static void reloads_and_deploys_are_fine(void **unused)
{
    (void)unused;
    for (uint8_t process = 1; process < 20; process++) {
        crowd_return(&crowd, SLOTS, SLOTS);
        connect_worker("replaced", process);
        pass_seconds(5);
        assert_string_equal(warning(), "");
    }
}

static void restarts_of_the_broker_are_fine(void **unused)
{
    (void)unused;
    for (int i = 0; i < 10; i++) {
        harness_crash(&crowd.h);
        crowd_return(&crowd, SLOTS, SLOTS);
        pass_seconds(10);
        assert_string_equal(warning(), "");
    }
}

static void an_unresponsive_app_is_reported_until_it_reads_or_is_lost(void **unused)
{
    (void)unused;
    report_unresponsive(2, 4711);
    pass_seconds(100);
    assert_string_equal(
        warning(),
        "worker w has 2 application processes (including pid 4711) that stopped reading jobs");
    report_unresponsive(0, 0);
    assert_string_equal(warning(), "");
    report_unresponsive(1, 0);
    assert_string_equal(warning(), "worker w has 1 application process that stopped reading jobs");
    harness_advance(&crowd.h, 11000, true);
    assert_string_equal(warning(), "");
}

static void a_longer_lease_allows_longer_pauses(void **unused)
{
    (void)unused;
    crowd.h.core->options.heartbeat_ms = 10000;
    crowd.h.core->options.lease_ms = 60000;
    for (int i = 0; i < 5; i++) {
        assert_string_equal(warning(), "");
        connect_worker("far", 1);
        pass_seconds(75);
    }
    assert_string_equal(warning(), "worker far has reconnected 4 times in 5m");
    pass_seconds(105);
    assert_string_equal(warning(), "");
}

static void upload(route_t route, unsigned seconds)
{
    for (unsigned i = 0; i < seconds; i++) {
        step(&(struct event){.type = EV_WORKER_RECEIVING, .route = route});
        pass_seconds(1);
    }
}

static void a_slow_result_is_reported_until_it_arrives(void **unused)
{
    (void)unused;
    upload(ROUTE, 300);
    assert_string_equal(warning(), "");
    upload(ROUTE, 1);
    assert_string_not_equal(warning(), "");
    crowd_complete(&crowd, 1);
    upload(ROUTE, 300);
    assert_string_equal(warning(), "");
}

static void a_slow_transfer_continues_across_a_reconnect(void **unused)
{
    (void)unused;
    connect_worker("far", 1);
    upload(last_route, 600);
    pass_seconds(15);
    connect_worker("far", 1);
    upload(last_route, 45);
    assert_string_equal(warning(), "worker far has spent 11m transferring a job or a result");
    pass_seconds(30);
    assert_string_equal(warning(), "");
}

static void a_slow_job_is_reported_until_its_probe_is_answered(void **unused)
{
    (void)unused;
    struct session *s = session_on(crowd.h.core, ROUTE);
    struct flight *flight = &s->flight;
    s->shows_logs = true;
    flight->limit = flight->sent + 1; /* so that a probe follows the next job */
    crowd_credit(&crowd, SLOTS + 1);
    assert_int_equal(flight->probe_count, 1);
    pass_seconds(300);
    assert_string_equal(warning(), "");
    pass_seconds(1);
    assert_string_equal(warning(), "worker w has spent 5m transferring a job or a result");
    step(&(struct event){
        .type = EV_LOG_PART, .route = ROUTE, .request = PROBE_REQUEST_BASE + flight->sent});
    assert_string_equal(warning(), "");
    pass_seconds(600);
    assert_string_equal(warning(), "");
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(returns_are_reported_until_they_stop),
        TEST(a_slow_link_is_mentioned),
        TEST(any_run_that_ends_clears_the_returns),
        TEST(jobs_that_never_arrive_count_as_returned),
        TEST(long_jobs_and_occasional_returns_are_fine),
        TEST(a_worker_that_another_broker_keeps_busy_is_fine),
        TEST(reconnects_are_reported_even_between_connections),
        TEST(reloads_and_deploys_are_fine),
        TEST(restarts_of_the_broker_are_fine),
        TEST(an_unresponsive_app_is_reported_until_it_reads_or_is_lost),
        TEST(a_longer_lease_allows_longer_pauses),
        TEST(a_slow_result_is_reported_until_it_arrives),
        TEST(a_slow_transfer_continues_across_a_reconnect),
        TEST(a_slow_job_is_reported_until_its_probe_is_answered),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
