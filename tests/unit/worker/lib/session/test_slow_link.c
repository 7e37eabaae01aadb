/* test_slow_link.c: the worker's session when messages take long to arrive. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

#include "tests/unit/worker/lib/session/core_rig.h"
#include "worker/lib/session/held.h"

static void receive_bytes_for(uint32_t seconds)
{
    for (uint32_t i = 0; i < seconds; i++) {
        rig_wait(&rig, 1000);
        worker_core_receiving(&rig.core, rig.now);
    }
}

static void upload_for(uint32_t seconds)
{
    const struct msg receiving = {.type = MSG_HEARTBEAT, .heartbeat = {.receiving = 1}};
    for (uint32_t i = 0; i < seconds; i++) {
        rig_wait(&rig, 1000);
        worker_core_message(&rig.core, &receiving, rig.now);
    }
}

static void receive_a_job_after_the_lease(void)
{
    rig_serve(&rig);
    receive_bytes_for(30);
    rig_jobs(&rig, 1, 1);
    rig_tick(&rig);
    assert_int_equal(rig.core.state, LINK_SERVING);
    assert_int_equal(rig.job_count, 0);
}

static void a_late_job_starts_when_a_recent_heartbeat_is_answered(void **state)
{
    (void)state;
    receive_a_job_after_the_lease();
    rig_answer_beat(&rig, rig.now - 20000);
    receive_bytes_for(2);
    assert_int_equal(rig.job_count, 0);
    rig_answer_beat(&rig, rig.now - 2000);
    rig_tick(&rig);
    rig_wait(&rig, RELEASE_AFTER_MS - 1);
    assert_true(rig_lease_allows(&rig, 1, rig.now));
}

static void neither_bytes_nor_unasked_heartbeats_let_a_job_start(void **state)
{
    (void)state;
    receive_a_job_after_the_lease();
    for (int i = 0; i < 10; i++) {
        rig_send(&rig, MSG_HEARTBEAT);
        receive_bytes_for(1);
    }
    assert_false(rig_lease_allows(&rig, 1, rig.now));
}

static void a_late_job_waits_for_earlier_uploads_only(void **state)
{
    (void)state;
    receive_a_job_after_the_lease();
    uint64_t arrived_ms = rig.now;
    upload_for(60);
    assert_int_equal(rig.job_count, 0);
    rig_answer_beat(&rig, arrived_ms);
    upload_for(10);
    assert_false(rig_lease_allows(&rig, 1, rig.now));
}

static void a_late_job_does_not_start_under_a_new_hello(void **state)
{
    (void)state;
    receive_a_job_after_the_lease();
    rig_send(&rig, MSG_UNKNOWN);
    rig_welcome(&rig, 7, 0);
    rig_tick(&rig);
    assert_false(rig_lease_allows(&rig, 1, rig.now));
}

static void a_drain_returns_a_late_job_at_once(void **state)
{
    (void)state;
    receive_a_job_after_the_lease();
    rig_forget_trace(&rig);
    worker_core_drain(&rig.core);
    rig_tick(&rig);
    rig_ack(&rig, 1);
    rig_tick(&rig);
    rig_expect(&rig, "RESULTS 1 hello=1 1:released\nCREDIT 0\nGOODBYE\nclose, linger\n");
}

static void only_a_recent_transfer_may_pause_for_longer(void **state)
{
    (void)state;
    rig_serve(&rig);
    receive_bytes_for(2);
    for (int i = 0; i < 7; i++)
        rig_wait(&rig, 1000);
    assert_int_equal(rig.core.state, LINK_SERVING);
    for (int i = 0; i < 3; i++) {
        rig_send(&rig, MSG_HEARTBEAT);
        rig_wait(&rig, 1000);
    }
    rig_send(&rig, MSG_HEARTBEAT);
    for (int i = 0; i < 3; i++)
        rig_wait(&rig, 1000);
    assert_int_equal(rig.core.state, LINK_CLOSED);
}

static void welcome_may_wait_behind_a_large_message(void **state)
{
    (void)state;
    rig_serve(&rig);
    worker_core_changed(&rig.core, rig.now);
    receive_bytes_for(30);
    assert_int_equal(rig.core.state, LINK_GREETING);
    rig_wait(&rig, 3000);
    assert_int_equal(rig.core.state, LINK_CLOSED);
}

static void prefetch_covers_the_shortest_round_trip(void **state)
{
    (void)state;
    rig_serve(&rig);
    rig_jobs(&rig, 1, 1);
    rig_do(&rig, 1, 1, 10000);
    assert_int_equal(held_credit(&rig.core), RIG_SLOTS * (1 + 2));
    rig_answer_beat(&rig, rig.now - 900);
    assert_int_equal(held_credit(&rig.core), RIG_SLOTS * (1 + 2 + 15));
    rig_answer_beat(&rig, rig.now - 50);
    rig_answer_beat(&rig, rig.now - 100);
    assert_int_equal(held_credit(&rig.core), RIG_SLOTS * (1 + 2 + 5));
}

static void large_results_limit_prefetch(void **state)
{
    (void)state;
    rig_serve(&rig);
    rig_jobs(&rig, 1, 1);
    rig.jobs[0]->result = calloc(1, 256 << 10);
    rig.jobs[0]->result_len = 256 << 10;
    rig_do(&rig, 1, 1, 1);
    assert_int_equal(held_credit(&rig.core), RIG_SLOTS + 32);
}

static void large_args_pause_prefetch(void **state)
{
    (void)state;
    rig_serve(&rig);
    rig_jobs(&rig, 1, 1);
    rig_do(&rig, 1, 1, 1);
    rig.args_bytes = 4 << 20;
    for (uint64_t id = 2; id <= 6; id++) {
        assert_true(held_credit(&rig.core) > 1000);
        rig_jobs(&rig, id, 1);
    }
    assert_int_equal(held_credit(&rig.core), RIG_SLOTS);
    rig_do(&rig, 2, 1, 1);
    assert_true(held_credit(&rig.core) > 1000);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, rig_setup, rig_teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_late_job_starts_when_a_recent_heartbeat_is_answered),
        TEST(neither_bytes_nor_unasked_heartbeats_let_a_job_start),
        TEST(a_late_job_waits_for_earlier_uploads_only),
        TEST(a_late_job_does_not_start_under_a_new_hello),
        TEST(a_drain_returns_a_late_job_at_once),
        TEST(only_a_recent_transfer_may_pause_for_longer),
        TEST(welcome_may_wait_behind_a_large_message),
        TEST(prefetch_covers_the_shortest_round_trip),
        TEST(large_results_limit_prefetch),
        TEST(large_args_pause_prefetch),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
