/* test_worker_connect.c: the worker's session machine in virtual time: how it connects, greets the
 * broker, and notices that the broker is gone. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#include "tests/unit/worker/lib/session/core_rig.h"

static void greets_and_sends_its_credit(void **state)
{
    (void)state;
    rig_tick(&rig);
    rig_expect(&rig, "open\n");
    worker_core_connected(&rig.core, rig.now);
    rig_expect(&rig, "HELLO 1 next=1\n");
    rig_welcome(&rig, 7, 0);
    rig_expect(&rig, "ready\n");
    rig_tick(&rig);
    rig_expect(&rig, "CREDIT 2\n");
    rig_wait(&rig, 999);
    rig_expect(&rig, "");
    rig_wait(&rig, 1);
    rig_expect(&rig, "HEARTBEAT\n");
}

static void welcome_of_another_hello_is_dropped(void **state)
{
    (void)state;
    rig_tick(&rig);
    worker_core_connected(&rig.core, rig.now);
    rig_forget_trace(&rig);
    rig.last_hello = 99;
    rig_welcome(&rig, 7, 0);
    rig_tick(&rig);
    rig_expect(&rig, "");
}

/* Three heartbeats of silence end the connection; with a job held, attempts are at most 2 s
 * apart. */
static void a_worker_with_jobs_reconnects_soon_after_silence(void **state)
{
    uint64_t last;

    (void)state;
    rig_serve(&rig);
    rig_jobs(&rig, 1, 1);
    assert_true(rig_begin(&rig, 1));
    rig_forget_trace(&rig);
    for (int i = 0; i < 2; i++)
        rig_wait(&rig, 1000);
    rig_expect(&rig, "HEARTBEAT\nHEARTBEAT\n");
    rig_wait(&rig, 1000);
    rig_expect(&rig, "trouble: the broker is not responding\n"
                     "close\n");
    for (int attempt = 0; attempt < 20; attempt++) {
        last = rig.now;
        while (rig.core.state == LINK_CLOSED)
            rig_wait(&rig, 10);
        assert_true(rig.now - last <= 2010);
        rig_expect(&rig, "open\n");
        worker_core_lost(&rig.core, "refused", rig.now);
        rig_expect(&rig, attempt ? "close\n" : "trouble: refused\nclose\n"); /* told once */
    }
}

/* A connection that fails in many ways in turn does not fill a log. */
static void each_trouble_is_logged_once_until_a_session_begins(void **state)
{
    char why[16];

    (void)state;
    rig_tick(&rig);
    for (int round = 0; round < 3; round++) {
        for (uint32_t i = 0; i < 2 * TROUBLES_TOLD; i++) {
            rig.core.state = LINK_OPENING;
            rig_forget_trace(&rig);
            snprintf(why, sizeof why, "trouble %u", i);
            worker_core_lost(&rig.core, why, rig.now);
            assert_int_equal(strstr(rig.trace, why) != NULL, !round && i < TROUBLES_TOLD);
        }
    }
    while (rig.core.state == LINK_CLOSED)
        rig_wait(&rig, 10);
    worker_core_connected(&rig.core, rig.now);
    rig_forget_trace(&rig);
    rig_welcome(&rig, 7, 0);
    rig_expect(&rig, "fine: connected\nready\n");
    worker_core_lost(&rig.core, "trouble 1", rig.now);
    rig_expect(&rig, "trouble: trouble 1\nclose\n");
}

/* There is no backoff after a failed lookup, however long that lasts, since the next attempt only
 * asks a name server. */
static void a_failed_host_lookup_is_retried_without_backoff(void **state)
{
    (void)state;
    rig_tick(&rig);
    for (int attempt = 0; attempt < 20; attempt++) {
        worker_core_lost(&rig.core, "no such host", rig.now);
        worker_core_hurry(&rig.core, rig.now);
        rig_wait(&rig, HURRY_MS);
        assert_int_equal(rig.core.state, LINK_OPENING);
    }
}

/* While the worker holds no job, its attempts to connect are up to 8 s apart. */
static void an_idle_worker_backs_off_between_connects(void **state)
{
    uint64_t longest = 0, last;

    (void)state;
    rig_tick(&rig);
    worker_core_lost(&rig.core, "refused", rig.now);
    for (int attempt = 0; attempt < 20; attempt++) {
        last = rig.now;
        while (rig.core.state == LINK_CLOSED)
            rig_wait(&rig, 10);
        longest = rig.now - last > longest ? rig.now - last : longest;
        worker_core_lost(&rig.core, "refused", rig.now);
    }
    assert_in_range(longest, 6000, 8010);
}

/* After SIGSTOP or a pause of the machine the broker's messages are still unread: the worker must
 * not count that time as silence. */
static void time_suspended_does_not_count_as_the_brokers_silence(void **state)
{
    (void)state;
    rig_serve(&rig);
    rig_wait(&rig, 60000);
    rig_expect(&rig, "HEARTBEAT\n");
    for (int i = 0; i < 2; i++)
        rig_wait(&rig, 1000);
    rig_forget_trace(&rig);
    rig_wait(&rig, 1000);
    rig_expect(&rig, "trouble: the broker is not responding\n"
                     "close\n");
}

static void silence_for_half_the_lease_closes_the_connection(void **state)
{
    (void)state;
    rig_serve(&rig);
    rig.core.lease_ms = 4000;
    rig_wait(&rig, 1999);
    rig_forget_trace(&rig);
    rig_wait(&rig, 1);
    rig_expect(&rig, "trouble: the broker is not responding\n"
                     "close\n");
}

static void no_answer_to_hello_closes_the_connection(void **state)
{
    (void)state;
    rig_tick(&rig);
    rig_wait(&rig, 60000);
    rig_expect(&rig, "open\n"); /* the connection says itself when it has failed */
    worker_core_connected(&rig.core, rig.now);
    rig_forget_trace(&rig);
    rig_wait(&rig, 10000);
    rig_expect(&rig, "trouble: no answer to HELLO\nclose\n");
}

static void the_worker_reconnects_after_the_brokers_goodbye(void **state)
{
    (void)state;
    rig_serve(&rig);
    rig_send(&rig, MSG_GOODBYE);
    rig_expect(&rig, "trouble: the broker is stopping\nclose\n");
    while (rig.core.state == LINK_CLOSED)
        rig_wait(&rig, 10);
    worker_core_connected(&rig.core, rig.now);
    rig_welcome(&rig, 8, 0);
    rig_expect(&rig, "open\nHELLO 2 next=1\nfine: connected\nready\n");
}

static void the_lease_counts_from_the_last_answered_heartbeat(void **state)
{
    uint64_t greeted = rig.now;

    (void)state;
    rig_serve(&rig);
    rig_jobs(&rig, 1, 4);
    assert_true(rig_lease_allows(&rig, 1, greeted + 9999));
    rig.now += 60000; /* the answer has waited in the socket */
    rig_answer_beat(&rig, greeted + 1000);
    assert_true(rig_lease_allows(&rig, 2, greeted + 10999));
    assert_false(rig_lease_allows(&rig, 3, greeted + 11000));
    rig_answer_beat(&rig, rig.now);
    assert_true(rig_lease_allows(&rig, 4, rig.now));
}

static void a_new_hello_does_not_confirm_earlier_jobs(void **state)
{
    (void)state;
    rig_serve(&rig);
    rig_jobs(&rig, 1, 1);
    rig.now += 60000;
    rig_send(&rig, MSG_UNKNOWN);
    rig_welcome(&rig, 7, 0);
    rig_jobs(&rig, 2, 1);
    assert_false(rig_lease_allows(&rig, 1, rig.now));
    assert_true(rig_lease_allows(&rig, 2, rig.now));
}

/* The machine has slept, which the session's own clock does not show. */
static void jobs_without_a_lease_are_released_with_a_heartbeat(void **state)
{
    (void)state;
    rig_serve(&rig);
    rig_jobs(&rig, 1, 2);
    assert_false(rig_lease_allows(&rig, 1, rig.now + 60000));
    assert_false(rig_lease_allows(&rig, 2, rig.now + 60000));
    rig_tick(&rig);
    rig_expect(&rig, "start 2\ntrouble: returning unstarted jobs: this worker was suspended or "
                     "disconnected for longer than its lease\n"
                     "RESULTS 1 hello=1 1:released 2:released\nHEARTBEAT\n");
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, rig_setup, rig_teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(greets_and_sends_its_credit),
        TEST(welcome_of_another_hello_is_dropped),
        TEST(a_worker_with_jobs_reconnects_soon_after_silence),
        TEST(each_trouble_is_logged_once_until_a_session_begins),
        TEST(a_failed_host_lookup_is_retried_without_backoff),
        TEST(an_idle_worker_backs_off_between_connects),
        TEST(time_suspended_does_not_count_as_the_brokers_silence),
        TEST(silence_for_half_the_lease_closes_the_connection),
        TEST(no_answer_to_hello_closes_the_connection),
        TEST(the_worker_reconnects_after_the_brokers_goodbye),
        TEST(the_lease_counts_from_the_last_answered_heartbeat),
        TEST(a_new_hello_does_not_confirm_earlier_jobs),
        TEST(jobs_without_a_lease_are_released_with_a_heartbeat),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
