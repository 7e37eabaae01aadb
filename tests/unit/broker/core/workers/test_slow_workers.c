/* One worker on a slow or stalling link: the bytes in flight to it, how long it keeps its jobs, and
 * when their runs time out. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "broker/core/state.h"
#include "proto/base/compare.h"
#include "tests/lib/events.h"
#include "tests/lib/harness.h"

#define CLIENT       1
#define JOBS_MAX     8192
#define JOB_BYTES    10000
#define LARGE_BYTES  250000
#define RUN_LIMIT_MS 5000
#define FIVE_MINUTES 300000

static struct {
    struct harness h;
    route_t route;
    uint64_t hello, submits, results;
    uint32_t run_timeout_ms, run_us, max_silence_ms, max_silence_floor_ms;
    bool is_old; /* the worker does not accept LOG */
    uint64_t given[JOBS_MAX];
    uint32_t given_count, timed_out, unasked_heartbeats;
    /* the link */
    uint64_t bytes_per_ms, round_trip_ms, free_at_us;
    struct {
        uint64_t request, answer_ms;
    } probes[JOBS_MAX];
    uint32_t probes_sent, probes_answered;
} t;

static void on_action(void *ctx, const struct action *a)
{
    (void)ctx;
    t.free_at_us = max_u64(t.free_at_us, t.h.now_ms * 1000);
    for (uint32_t i = 0; a->type == ACT_JOBS && i < a->jobs.count; i++) {
        t.given[t.given_count++] = a->jobs.jobs[i]->head.id;
        t.free_at_us += a->jobs.jobs[i]->args.len * 1000 / t.bytes_per_ms;
    }
    if (a->type == ACT_ASK_LOG) {
        t.probes[t.probes_sent].request = a->request;
        t.probes[t.probes_sent++].answer_ms = t.free_at_us / 1000 + t.round_trip_ms;
    }
    if (a->type == ACT_ABANDON)
        t.timed_out += a->refs.count;
    if (a->type == ACT_WORKER_HEARTBEAT && a->receiving) {
        assert_int_equal(a->request, 0); /* anything else would renew the right to start jobs */
        t.unasked_heartbeats++;
    }
}

static void step(struct event e)
{
    harness_step(&t.h, &e);
    event_release(&e);
    harness_settle(&t.h);
}

static void from_worker(enum event_type type)
{
    step((struct event){.type = type, .route = t.route});
}

static void say_hello(const struct held_text *held)
{
    static const uint8_t session[SESSION_ID_BYTES] = {2};
    const struct slice queue = slice_str("q"), kind = slice_str("a");
    struct event e = event_hello(++t.route, &(struct hello_text){.session = session,
                                                                 .number = ++t.hello,
                                                                 .results_next = t.results + 1,
                                                                 .parts = 1,
                                                                 .slots = JOBS_MAX,
                                                                 .name = "w",
                                                                 .queues = &queue,
                                                                 .queue_count = 1,
                                                                 .kinds = &kind,
                                                                 .kind_count = 1,
                                                                 .held = held,
                                                                 .held_count = held != NULL});
    e.worker_hello.shows_logs = !t.is_old;
    e.worker_hello.max_silence_ms = t.max_silence_ms;
    e.worker_hello.max_silence_floor_ms = t.max_silence_floor_ms;
    step(e);
}

static void connect_worker(const struct held_text *held)
{
    say_hello(held);
    step((struct event){
        .type = EV_CREDIT, .route = t.route, .credit = {.hello = t.hello, .credit = JOBS_MAX}});
}

static void submit(uint32_t count, size_t bytes)
{
    static char args[LARGE_BYTES + 1];
    const struct job_text job = {.args = args};
    struct submit_text text = {
        .queue = "q", .kind = "a", .spec = job_spec_default, .jobs = &job, .count = 1};
    text.spec.run_timeout_ms = t.run_timeout_ms;
    text.spec.max_attempts = 1;
    memset(args, 'x', bytes);
    args[bytes] = '\0';
    for (uint32_t i = 0; i < count; i++) {
        text.confirmed = t.submits;
        text.number = ++t.submits;
        step(event_submit(CLIENT, &text));
    }
}

static void complete(uint32_t index)
{
    const struct result_text result = {.id = t.given[index], .run = 1};
    struct event e = event_results(t.route, t.hello, ++t.results, &result, 1);
    e.results.run_us = slice_of(&t.run_us, sizeof t.run_us);
    step(e);
}

static void answer_probe(uint64_t request)
{
    step((struct event){.type = EV_LOG_PART, .route = t.route, .request = request});
}

/* The link carries jobs and probes. Returns how many jobs were sent meanwhile. */
static uint32_t run_link(uint64_t ms)
{
    uint32_t before = t.given_count;
    for (uint64_t i = 1; i <= ms; i++) {
        harness_advance(&t.h, 1, true);
        while (t.probes_answered < t.probes_sent &&
               t.probes[t.probes_answered].answer_ms <= t.h.now_ms)
            answer_probe(t.probes[t.probes_answered++].request);
        if (i % 1000 == 0)
            from_worker(EV_WORKER_HEARTBEAT);
    }
    return t.given_count - before;
}

static uint64_t queue_ms(void)
{
    return max_u64(t.free_at_us / 1000, t.h.now_ms) - t.h.now_ms;
}

static void each_second(enum event_type type, uint32_t seconds)
{
    for (uint32_t i = 0; i < seconds; i++) {
        harness_advance(&t.h, 1000, true);
        from_worker(type);
    }
}

static void assert_lapses_after(uint64_t ms)
{
    harness_advance(&t.h, ms - 1, true);
    assert_int_equal(t.h.core->stats.lapses, 0);
    harness_advance(&t.h, 1, true);
    assert_int_equal(t.h.core->stats.lapses, 1);
}

static int setup(void **state)
{
    static const struct harness_hooks hooks = {.action = on_action};
    static const uint8_t session[SESSION_ID_BYTES] = {1};
    (void)state;
    memset(&t, 0, sizeof t);
    t.route = CLIENT;
    t.bytes_per_ms = 2500;
    t.run_timeout_ms = RUN_TIMEOUT_DEFAULT_MS;
    harness_start(&t.h, &CORE_OPTIONS_DEFAULT, &hooks, NULL);
    step((struct event){.type = EV_CLIENT_HELLO,
                        .route = CLIENT,
                        .client_hello = {.session = session, .number = 1}});
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    harness_stop(&t.h);
    return 0;
}

/* ---- bytes in flight ---- */

static void a_distant_link_is_kept_busy_with_a_short_queue(void **state)
{
    (void)state;
    t.round_trip_ms = 300;
    submit(2000, JOB_BYTES);
    connect_worker(NULL);
    run_link(3000);
    assert_in_range(run_link(4000), 900, 1100);
    assert_in_range(queue_ms(), 0, 300);
}

static void the_limit_follows_a_link_that_slows_down_or_moves_away(void **state)
{
    (void)state;
    submit(2000, JOB_BYTES);
    connect_worker(NULL);
    run_link(1000);
    t.bytes_per_ms /= 10;
    run_link(3000);
    assert_in_range(queue_ms(), 0, 300);
    t.round_trip_ms = 500;
    run_link(10000);
    assert_in_range(run_link(10000), 225, 275);
}

static void even_a_very_slow_link_queues_less_than_a_lease(void **state)
{
    (void)state;
    t.bytes_per_ms = 1;
    submit(400, 500);
    connect_worker(NULL);
    run_link(90000);
    for (int i = 0; i < 60; i++) {
        run_link(1000);
        assert_in_range(queue_ms(), 0, 5000);
    }
}

static void a_large_job_travels_alone_until_it_is_confirmed(void **state)
{
    (void)state;
    connect_worker(NULL);
    submit(3, LARGE_BYTES);
    answer_probe(UINT64_MAX); /* more than was ever sent */
    each_second(EV_WORKER_HEARTBEAT, 5);
    assert_int_equal(t.given_count, 1);
    answer_probe(t.probes[1].request); /* a repeat, as if the first probe was dropped */
    assert_int_equal(t.given_count, 2);
    answer_probe(t.probes[2].request); /* another repeat confirms nothing new */
    assert_int_equal(t.given_count, 2);
    complete(1);
    assert_true(t.given_count > 2);
}

static void jobs_that_wait_for_a_commit_count_as_in_flight(void **state)
{
    (void)state;
    t.is_old = true;
    connect_worker(NULL);
    submit(5, LARGE_BYTES);
    assert_int_equal(t.given_count, 5);
    assert_int_equal(t.probes_sent, 0);
    t.is_old = false;
    harness_advance(&t.h, 11000, true);
    connect_worker(NULL);
    assert_int_equal(t.given_count, 6);
    run_link(1000);
    assert_int_equal(t.given_count, 10);
}

/* ---- silence ---- */

static void connect_with_max_silence(void)
{
    t.max_silence_ms = FIVE_MINUTES;
    connect_worker(NULL);
    submit(1, 1);
}

static void arriving_bytes_keep_a_session(void **state)
{
    (void)state;
    connect_worker(NULL);
    each_second(EV_WORKER_RECEIVING, 30);
    assert_int_equal(t.unasked_heartbeats, 30);
    assert_lapses_after(10000);
}

static void a_worker_gets_no_jobs_until_its_upload_ends(void **state)
{
    (void)state;
    connect_worker(NULL);
    from_worker(EV_WORKER_RECEIVING);
    submit(1, 1);
    each_second(EV_WORKER_RECEIVING, 3);
    assert_int_equal(t.given_count, 0);
    from_worker(EV_WORKER_HEARTBEAT);
    assert_int_equal(t.given_count, 1);
}

static void a_worker_hears_from_the_broker_during_a_long_hello(void **state)
{
    (void)state;
    static const uint8_t session[SESSION_ID_BYTES] = {2};
    struct hello_text text = {
        .session = session, .number = 1, .parts = 10, .slots = 1, .name = "w"};
    t.route++;
    for (; text.part < 5; text.part++) {
        step(event_hello(t.route, &text));
        harness_advance(&t.h, 500, true);
    }
    assert_int_equal(t.unasked_heartbeats, 3);
    from_worker(EV_WORKER_RECEIVING);
    assert_int_equal(t.unasked_heartbeats, 4);
}

static void a_session_without_jobs_lapses_after_the_lease(void **state)
{
    (void)state;
    t.max_silence_ms = FIVE_MINUTES;
    connect_worker(NULL);
    assert_lapses_after(10000);
}

static void the_brokers_max_silence_is_for_workers_without_one(void **state)
{
    (void)state;
    t.h.core->options.max_silence_ms = 60000;
    connect_worker(NULL);
    submit(1, 1);
    assert_lapses_after(60000);
    t.h.core->stats.lapses = 0;
    t.max_silence_ms = 1;
    connect_worker(NULL);
    assert_lapses_after(10000);
}

static void a_max_silence_floor_only_raises_the_brokers_default(void **state)
{
    (void)state;
    t.max_silence_floor_ms = 90000;
    connect_worker(NULL);
    submit(1, 1);
    assert_lapses_after(90000);
    t.h.core->stats.lapses = 0;
    t.max_silence_ms = 1;
    connect_worker(NULL);
    assert_lapses_after(10000);
}

static void a_max_silence_floor_does_not_shorten_the_brokers_default(void **state)
{
    (void)state;
    t.h.core->options.max_silence_ms = FIVE_MINUTES;
    t.max_silence_floor_ms = 90000;
    connect_worker(NULL);
    submit(1, 1);
    assert_lapses_after(FIVE_MINUTES);
}

static void a_close_before_the_silence_leaves_only_the_lease(void **state)
{
    (void)state;
    connect_with_max_silence();
    harness_advance(&t.h, 20000, true); /* an earlier silence makes no difference */
    each_second(EV_WORKER_HEARTBEAT, 2);
    from_worker(EV_WORKER_CLOSED);
    assert_lapses_after(10000);
}

static void a_close_during_the_silence_changes_nothing(void **state)
{
    (void)state;
    connect_with_max_silence();
    step((struct event){.type = EV_CREDIT, .route = t.route, .credit = {.hello = t.hello}});
    harness_advance(&t.h, 4000, true); /* a draining session never becomes suspect */
    from_worker(EV_WORKER_CLOSED);
    assert_lapses_after(FIVE_MINUTES - 4000);
}

static void a_close_that_a_stall_has_held_back_changes_nothing(void **state)
{
    (void)state;
    connect_with_max_silence();
    harness_advance(&t.h, 20000, true);
    from_worker(EV_WORKER_HEARTBEAT);
    from_worker(EV_WORKER_CLOSED);
    assert_lapses_after(FIVE_MINUTES);
}

static void a_close_after_a_reconnect_counts_once_welcome_was_answered(void **state)
{
    (void)state;
    connect_with_max_silence();
    const struct held_text held = {.id = t.given[0], .run = 1};
    harness_advance(&t.h, 20000, true);
    say_hello(&held);
    from_worker(EV_WORKER_CLOSED);
    harness_advance(&t.h, 20000, true);
    connect_worker(&held);
    from_worker(EV_WORKER_CLOSED);
    assert_lapses_after(10000);
}

static void after_a_restart_only_the_grace_counts(void **state)
{
    (void)state;
    connect_with_max_silence();
    harness_crash(&t.h);
    harness_advance(&t.h, t.h.options.restart_grace_ms - 1, true);
    assert_int_equal(t.h.core->doubt_count, 1);
    harness_advance(&t.h, 1, true);
    assert_int_equal(t.h.core->doubt_count, 0);
}

/* ---- run timeouts ---- */

static void start_short_jobs(uint32_t count, size_t bytes)
{
    t.run_timeout_ms = RUN_LIMIT_MS;
    connect_worker(NULL);
    submit(count, bytes);
}

static void runs_are_not_timed_out_while_results_queue(void **state)
{
    (void)state;
    start_short_jobs(21, 1);
    for (uint32_t i = 0; i < 20; i++) {
        each_second(EV_WORKER_HEARTBEAT, 5);
        complete(i);
    }
    assert_int_equal(t.timed_out, 0);
    each_second(EV_WORKER_HEARTBEAT, 12);
    assert_int_equal(t.timed_out, 1);
}

static void results_of_later_jobs_do_not_keep_a_hung_run(void **state)
{
    (void)state;
    start_short_jobs(1, 1);
    for (uint32_t i = 1; i <= 37; i++) {
        submit(1, 1);
        each_second(EV_WORKER_RECEIVING, 1);
        complete(i);
    }
    assert_int_equal(t.timed_out, 1);
}

static void results_of_long_jobs_do_not_keep_a_hung_run(void **state)
{
    (void)state;
    start_short_jobs(1, 1);
    t.run_timeout_ms = RUN_TIMEOUT_DEFAULT_MS;
    submit(37, 1);
    for (uint32_t i = 1; i <= 37; i++) {
        each_second(EV_WORKER_HEARTBEAT, 1);
        t.run_us = i * 1000000;
        complete(i);
    }
    assert_int_equal(t.timed_out, 1);
}

static void arriving_bytes_keep_a_hung_run_for_an_hour_at_most(void **state)
{
    (void)state;
    start_short_jobs(1, 1);
    each_second(EV_WORKER_RECEIVING, 3600);
    assert_int_equal(t.timed_out, 0);
    each_second(EV_WORKER_RECEIVING, 37);
    assert_int_equal(t.timed_out, 1);
}

static void the_time_that_a_job_travels_does_not_count(void **state)
{
    (void)state;
    start_short_jobs(1, LARGE_BYTES);
    each_second(EV_WORKER_HEARTBEAT, 100);
    answer_probe(t.probes[0].request);
    each_second(EV_WORKER_HEARTBEAT, 34);
    assert_int_equal(t.timed_out, 0);
    each_second(EV_WORKER_HEARTBEAT, 3);
    assert_int_equal(t.timed_out, 1);
}

static void a_job_far_below_the_limit_may_travel_long_too(void **state)
{
    (void)state;
    start_short_jobs(1, JOB_BYTES);
    assert_int_equal(t.probes_sent, 0);
    each_second(EV_WORKER_HEARTBEAT, 100);
    assert_int_equal(t.timed_out, 0);
}

static void a_run_that_ends_during_a_long_silence_completes(void **state)
{
    (void)state;
    t.max_silence_ms = FIVE_MINUTES;
    start_short_jobs(1, 1);
    harness_advance(&t.h, FIVE_MINUTES - 1000, true);
    connect_worker(&(struct held_text){.id = t.given[0], .run = 1, .ms = 100});
    each_second(EV_WORKER_HEARTBEAT, 3);
    complete(0);
    assert_int_equal(t.timed_out, 0);
    assert_int_equal(t.h.core->stats.stale_results, 0);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_distant_link_is_kept_busy_with_a_short_queue),
        TEST(the_limit_follows_a_link_that_slows_down_or_moves_away),
        TEST(even_a_very_slow_link_queues_less_than_a_lease),
        TEST(a_large_job_travels_alone_until_it_is_confirmed),
        TEST(jobs_that_wait_for_a_commit_count_as_in_flight),
        TEST(arriving_bytes_keep_a_session),
        TEST(a_worker_gets_no_jobs_until_its_upload_ends),
        TEST(a_worker_hears_from_the_broker_during_a_long_hello),
        TEST(a_session_without_jobs_lapses_after_the_lease),
        TEST(the_brokers_max_silence_is_for_workers_without_one),
        TEST(a_max_silence_floor_only_raises_the_brokers_default),
        TEST(a_max_silence_floor_does_not_shorten_the_brokers_default),
        TEST(a_close_before_the_silence_leaves_only_the_lease),
        TEST(a_close_during_the_silence_changes_nothing),
        TEST(a_close_that_a_stall_has_held_back_changes_nothing),
        TEST(a_close_after_a_reconnect_counts_once_welcome_was_answered),
        TEST(after_a_restart_only_the_grace_counts),
        TEST(runs_are_not_timed_out_while_results_queue),
        TEST(results_of_later_jobs_do_not_keep_a_hung_run),
        TEST(results_of_long_jobs_do_not_keep_a_hung_run),
        TEST(arriving_bytes_keep_a_hung_run_for_an_hour_at_most),
        TEST(the_time_that_a_job_travels_does_not_count),
        TEST(a_job_far_below_the_limit_may_travel_long_too),
        TEST(a_run_that_ends_during_a_long_silence_completes),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
