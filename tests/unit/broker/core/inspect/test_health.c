/* When the broker is not healthy, and for how long: the table, and the core in virtual time. */

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "broker/core/state.h"
#include "tests/unit/broker/core/crowd.h"

static struct crowd crowd;
static uint32_t full, partial; /* answers to STATS: with what the store knows, and without */

/* ---- the table ---- */

static const struct health_inputs well = {.commit_limit_ms = 1000,
                                          .slow_ago_ms = UINT64_MAX,
                                          .refused_ago_ms = UINT64_MAX,
                                          .jump_ago_ms = UINT64_MAX};

static void assert_judged(const struct health_inputs *inputs, const char *code, const char *end)
{
    struct health h;
    health_judge(inputs, &h);
    assert_int_equal(h.count, code != NULL);
    if (!code)
        return;
    assert_string_equal(h.reasons[0].code, code);
    size_t length = strlen(h.reasons[0].text);
    assert_true(length + 1 < sizeof h.reasons[0].text && length > strlen(end));
    assert_string_equal(h.reasons[0].text + length - strlen(end), end);
}

static void the_table(void **unused)
{
    (void)unused;
    struct health_inputs s = well;
    assert_judged(&s, NULL, NULL);
    s.undispatched_ms = 4999;
    assert_judged(&s, NULL, NULL);
    s.undispatched_ms = 5000;
    assert_judged(&s, "dispatch_stalled", " for 5s");
    s = well, s.owed_ms = 999;
    assert_judged(&s, NULL, NULL);
    s.owed_ms = 1000;
    assert_judged(&s, "store_stalled", " for 1s");
    s = well, s.slow_ms = 1234, s.slow_ago_ms = 9999;
    assert_judged(&s, "commit_slow", " took 1s234ms");
    s.slow_ago_ms = 10000;
    assert_judged(&s, NULL, NULL);
    s = well, s.refused_ago_ms = 9999;
    assert_judged(&s, "disk_reserve", "the disk is nearly full");
    s.refused_ago_ms = 10000;
    assert_judged(&s, NULL, NULL);
    s = well, s.jump_ms = -3600999, s.jump_ago_ms = 59999;
    assert_judged(&s, "clock_jumped", " by -1h");
    s.jump_ago_ms = 60000;
    assert_judged(&s, NULL, NULL);
}

static void all_at_once(void **unused)
{
    (void)unused;
    const struct health_inputs s = {.undispatched_ms = UINT64_MAX / 4,
                                    .owed_ms = UINT64_MAX / 4,
                                    .slow_ms = UINT64_MAX / 4,
                                    .jump_ms = INT64_MIN / 2};
    struct health h;
    health_judge(&s, &h);
    assert_int_equal(h.count, HEALTH_REASONS);
}

/* ---- what it is judged by ---- */

static void on_action(const struct action *action)
{
    full += action->type == ACT_REPLY_STATS && action->reply.queues;
    partial += action->type == ACT_REPLY_STATS && !action->reply.queues;
}

static void start(void)
{
    struct core_options options = CORE_OPTIONS_DEFAULT;
    options.heartbeat_ms = 600000; /* the worker is quiet, and well */
    options.lease_ms = 3600000;
    crowd_start(&crowd, &options);
    crowd.on_action = on_action;
    full = partial = 0;
}

/* "" when it is healthy, else the code of the one reason. */
static const char *sick(void)
{
    static struct health h;
    core_get_health(crowd.h.core, &h);
    assert_in_range(h.count, 0, 1);
    return h.count ? h.reasons[0].code : "";
}

static void set_paused(bool paused)
{
    struct event e = {.type = EV_PAUSE, .route = 1};
    e.pause.queue = slice_str("q");
    e.pause.paused = paused;
    harness_step(&crowd.h, &e);
}

/* A worker for one kind alone. */
static void hello_for(const char *name)
{
    struct slice queue = slice_str("q"), kind = slice_str(name);
    struct hello_text text = {.session = crowd_worker,
                              .number = 1,
                              .results_next = 1,
                              .parts = 1,
                              .slots = 4,
                              .name = "w",
                              .queues = &queue,
                              .kinds = &kind,
                              .queue_count = 1,
                              .kind_count = 1};
    struct event e = event_hello(2, &text);
    harness_step(&crowd.h, &e);
    harness_settle(&crowd.h);
    crowd.hello = 1;
    crowd_credit(&crowd, 4);
}

/* Seconds pass in which the core is never asked to dispatch. */
static void hang(uint32_t seconds)
{
    for (uint32_t i = 0; i < seconds; i++) {
        crowd.h.now_ms += 1000;
        harness_plain(&crowd.h, EV_TICK);
    }
}

static void nothing_is_handed_out(void **unused)
{
    (void)unused;
    start();
    hello_for("a");
    crowd_submit(&crowd, "a", 1, 10, 0);
    set_paused(true);
    crowd_submit(&crowd, "a", 10, 10, 0);
    set_paused(false);
    hang(5);
    assert_string_equal(sick(), "");
    hang(2); /* it is looked at once a second, and what was handed out then counts */
    assert_string_equal(sick(), "dispatch_stalled");
    harness_settle(&crowd.h);
    assert_int_equal(crowd.held_count, 4);
    assert_string_equal(sick(), "");
    crowd_stop(&crowd);
}

/* Jobs wait, and it is not the broker's fault. */
static void others_hold_them_back(void **unused)
{
    (void)unused;
    start();
    crowd_submit(&crowd, "b", 10, 10, 0); /* nobody handles it */
    hello_for("a");
    harness_advance(&crowd.h, 20000, true);
    assert_string_equal(sick(), "");
    crowd_submit(&crowd, "a", 10, 10, 0); /* all slots are taken */
    harness_advance(&crowd.h, 20000, true);
    assert_string_equal(sick(), "");
    set_paused(true);
    crowd_complete(&crowd, 4);
    harness_advance(&crowd.h, 20000, true);
    assert_string_equal(sick(), "");
    assert_int_equal(crowd.held_count, 0);
    crowd_stop(&crowd);
}

static void ask_stats(void)
{
    struct event e = {.type = EV_STATS, .route = 1};
    harness_step(&crowd.h, &e);
    harness_turn(&crowd.h);
}

/* Who asks is answered all the same, once each, and is read although submits wait. */
static void the_store_hangs(void **unused)
{
    (void)unused;
    start();
    crowd.h.core->options.uncommitted_max = 0;
    ask_stats();
    harness_settle(&crowd.h);
    assert_int_equal(full, 1);
    struct job_text job = {.args = "x"};
    struct submit_text text = {.number = 1, .queue = "q", .kind = "a", .jobs = &job, .count = 1};
    text.spec = job_spec_default;
    struct event e = event_submit(1, &text);
    harness_step(&crowd.h, &e);
    event_release(&e);
    ask_stats();
    assert_false(core_frontend_open(crowd.h.core));
    harness_advance(&crowd.h, 999, false);
    assert_string_equal(sick(), "");
    assert_int_equal(partial, 0);
    harness_advance(&crowd.h, 1, false);
    assert_string_equal(sick(), "store_stalled");
    assert_int_equal(partial, 1);
    assert_true(core_frontend_open(crowd.h.core));
    ask_stats();
    assert_int_equal(partial, 2);
    harness_settle(&crowd.h);
    assert_string_equal(sick(), "");
    assert_int_equal(full, 1);
    ask_stats();
    harness_settle(&crowd.h);
    assert_int_equal(full, 2);
    assert_int_equal(partial, 2);
    crowd_stop(&crowd);
}

/* One commit, of which the store says this. */
static void commit(uint64_t us, int refuse)
{
    set_paused(!queue_find(crowd.h.core, slice_str("q"))->paused);
    harness_turn(&crowd.h);
    harness_commit(&crowd.h, 1);
    crowd.h.durable[0]->commit_us = us;
    crowd.h.durable[0]->refuse = refuse;
    assert_true(harness_deliver(&crowd.h));
}

static void a_slow_commit_and_a_full_disk(void **unused)
{
    (void)unused;
    start();
    crowd_submit(&crowd, "a", 1, 10, 0);
    commit(999999, 0);
    assert_string_equal(sick(), "");
    commit(1000000, 0);
    commit(999999, 0);
    assert_string_equal(sick(), "commit_slow");
    harness_advance(&crowd.h, 10000, true);
    assert_string_equal(sick(), "");
    commit(0, MUSTER_EDISK_RESERVE);
    assert_string_equal(sick(), "disk_reserve");
    harness_advance(&crowd.h, 9999, true);
    assert_string_equal(sick(), "disk_reserve");
    harness_advance(&crowd.h, 1, true);
    assert_string_equal(sick(), "");
    crowd_stop(&crowd);
}

static void the_clock_jumps(void **unused)
{
    (void)unused;
    start();
    crowd.h.wall_offset += 2999;
    harness_plain(&crowd.h, EV_TICK);
    assert_string_equal(sick(), "");
    crowd.h.wall_offset -= 3000;
    harness_plain(&crowd.h, EV_TICK);
    assert_string_equal(sick(), "clock_jumped");
    harness_advance(&crowd.h, 59999, true);
    assert_string_equal(sick(), "clock_jumped");
    harness_advance(&crowd.h, 1, true);
    assert_string_equal(sick(), "");
    harness_crash(&crowd.h); /* nobody knows the clock of before */
    assert_string_equal(sick(), "");
    crowd_stop(&crowd);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_table),
        cmocka_unit_test(all_at_once),
        cmocka_unit_test(nothing_is_handed_out),
        cmocka_unit_test(others_hold_them_back),
        cmocka_unit_test(the_store_hangs),
        cmocka_unit_test(a_slow_commit_and_a_full_disk),
        cmocka_unit_test(the_clock_jumps),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
