/* What a session tells of jobs while they run, and in which order, as the broker sees it. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

#include "tests/unit/worker/lib/session/core_rig.h"

/* The I/O thread hears of it at once. */
void __wrap_pool_reported(struct report *r);
void __wrap_pool_reported(struct report *r)
{
    worker_core_reported(&rig.core, r);
}

static int setup(void **state)
{
    int error = rig_setup(state);

    rig.capabilities = CAN_REPORTS;
    return error;
}

static struct job *job(uint64_t number)
{
    for (size_t i = 0; i < rig.job_count; i++)
        if (rig.jobs[i]->id == ID(number))
            return rig.jobs[i];
    fail_msg("no such job");
    return NULL;
}

static void progress(uint64_t number, uint64_t done, const char *text)
{
    struct progress p = {.done = done, .total = 100, .text_len = (uint32_t)strlen(text)};

    memcpy(p.text, text, p.text_len);
    assert_int_equal(report_progress(job(number), &p), 0);
}

/* A checkpoint of one byte. */
static void checkpoint(uint64_t number, uint8_t value)
{
    assert_int_equal(report_checkpoint(job(number), slice_of(&value, 1)), 0);
}

static void acknowledge(uint64_t id_number, uint32_t run, uint32_t number)
{
    uint64_t id = ID(id_number);
    struct msg m = {.type = MSG_CHECKPOINT_ACK};

    m.checkpoint_ack.ids = slice_of(&id, 8);
    m.checkpoint_ack.runs = slice_of(&run, 4);
    m.checkpoint_ack.numbers = slice_of(&number, 4);
    worker_core_message(&rig.core, &m, rig.now);
}

/* Serves, with jobs 1 and 2 running. */
static void begin(void)
{
    rig_serve(&rig);
    rig_jobs(&rig, 1, 2);
    assert_true(rig_begin(&rig, 1) && rig_begin(&rig, 2));
    rig_tick(&rig);
    rig_forget_trace(&rig);
}

/* The broker says something, so that the worker does not think it dead. */
static void second(void)
{
    rig_send(&rig, MSG_HEARTBEAT);
    rig_wait(&rig, 1000);
}

static void the_first_word_at_once_then_all_once_a_second(void **state)
{
    (void)state;
    begin();
    progress(1, 1, "one");
    rig_tick(&rig);
    rig_expect(&rig, "PROGRESS 1:1:1/100=one\n");
    for (uint64_t i = 2; i < 50; i++)
        progress(1, i, "");
    progress(2, 7, "");
    rig_wait(&rig, 1);
    rig_expect(&rig, "PROGRESS 2:1:7/100\n");
    progress(2, 8, "two");
    rig_wait(&rig, 1);
    rig_expect(&rig, "");
    second();
    rig_expect(&rig, "PROGRESS 1:1:49/100 2:1:8/100=two\nHEARTBEAT\n");
    second();
    rig_expect(&rig, "HEARTBEAT\n"); /* nothing new */
    assert_true(worker_core_deadline(&rig.core) <= rig.now + 1000);
}

/* Who talks all the time has something new whenever a message has gone out. */
static void no_message_for_each_word(void **state)
{
    struct msg m;

    (void)state;
    begin();
    progress(1, 1, "one");
    rig_tick(&rig);
    progress(1, 2, "");
    assert_true(report_sender_next(&rig.core.reports, rig.now + 1000, &m));
    progress(1, 3, "");
    assert_false(report_sender_next(&rig.core.reports, rig.now + 1000, &m));
    assert_true(report_sender_next(&rig.core.reports, rig.now + 2000, &m));
}

/* The broker answers heartbeats, and no progress: without them it would seem to be dead. */
static void progress_is_no_heartbeat(void **state)
{
    (void)state;
    begin();
    for (uint64_t i = 1; i <= 3; i++) {
        progress(1, i, "");
        second();
        assert_non_null(strstr(rig.trace, "HEARTBEAT\n"));
        rig_forget_trace(&rig);
    }
}

static void a_newer_checkpoint_waits_for_the_acknowledgement(void **state)
{
    (void)state;
    begin();
    checkpoint(1, 10);
    rig_tick(&rig);
    rig_expect(&rig, "CHECKPOINT 1:1:1=10\n");
    checkpoint(1, 11);
    checkpoint(1, 12);
    second();
    rig_expect(&rig, "HEARTBEAT\n");
    acknowledge(1, 1, 1);
    second();
    rig_expect(&rig, "CHECKPOINT 1:1:3=12\nHEARTBEAT\n");
}

/* The step before it may have taken long, and would be done again. */
static void a_checkpoint_after_a_pause_does_not_wait(void **state)
{
    (void)state;
    begin();
    checkpoint(1, 10);
    rig_tick(&rig);
    acknowledge(1, 1, 1);
    second();
    rig_forget_trace(&rig);
    checkpoint(1, 11);
    rig_wait(&rig, 100);
    rig_expect(&rig, "CHECKPOINT 1:1:2=11\n");
    acknowledge(1, 1, 2);
    checkpoint(1, 12);
    rig_wait(&rig, 700);
    rig_expect(&rig, "");
    rig_wait(&rig, 200);
    rig_expect(&rig, "CHECKPOINT 1:1:3=12\nHEARTBEAT\n");
}

static void a_run_ends_after_its_newest_checkpoint(void **state)
{
    (void)state;
    begin();
    checkpoint(1, 10);
    rig_tick(&rig);
    checkpoint(1, 11);
    checkpoint(2, 20);
    rig_forget_trace(&rig);
    rig_end(&rig, 1, OUTCOME_FAILED, 5000);
    rig_end(&rig, 2, OUTCOME_COMPLETED, 5000); /* there is nowhere to go on */
    rig_tick(&rig);
    rig_expect(&rig, "CHECKPOINT 1:1:2=11\nRESULTS 1 hello=1 1:failed 2:completed\nCREDIT 10\n");
}

static void the_last_progress_comes_before_the_result(void **state)
{
    (void)state;
    begin();
    progress(1, 1, "");
    progress(2, 1, "");
    rig_tick(&rig);
    progress(1, 100, "all");
    rig_forget_trace(&rig);
    rig_end(&rig, 1, OUTCOME_COMPLETED, 5000);
    rig_end(&rig, 2, OUTCOME_COMPLETED, 5000);
    rig_tick(&rig);
    rig_expect(&rig, "PROGRESS 1:1:100/100=all\nRESULTS 1 hello=1 1:completed 2:completed\n"
                     "CREDIT 10\n");
    assert_int_equal(rig.core.reports.over, 0);
}

static void what_is_not_acknowledged_comes_again_before_the_results(void **state)
{
    (void)state;
    begin();
    checkpoint(1, 10);
    progress(2, 5, "");
    rig_end(&rig, 1, OUTCOME_RELEASED, 5000);
    rig_tick(&rig);
    worker_core_lost(&rig.core, "gone", rig.now);
    rig_wait(&rig, 2000);
    worker_core_connected(&rig.core, rig.now);
    rig_welcome(&rig, 8, 1);
    rig_forget_trace(&rig);
    rig_tick(&rig);
    rig_expect(&rig, "CHECKPOINT 1:1:1=10\nPROGRESS 2:1:5/100\n"
                     "RESULTS 1 hello=2 1:released\nCREDIT 10\n");
    rig_ack(&rig, 1);
    acknowledge(1, 1, 1);
    rig_end(&rig, 2, OUTCOME_COMPLETED, 1);
    assert_int_equal(rig.core.reports.over, 0);
}

static void a_drain_ends_when_checkpoints_are_acknowledged(void **state)
{
    (void)state;
    begin();
    checkpoint(1, 10);
    progress(2, 5, "");
    rig_tick(&rig);
    rig_forget_trace(&rig);
    worker_core_drain(&rig.core);
    rig_expect(&rig, "stop 1: resumable\n"); /* 2 has nothing to go on from */
    checkpoint(2, 20);
    rig_tick(&rig);
    assert_non_null(strstr(rig.trace, "stop 2: resumable\n"));
    rig_end(&rig, 1, OUTCOME_RELEASED, 5000);
    rig_end(&rig, 2, OUTCOME_RELEASED, 5000);
    rig_tick(&rig);
    rig_forget_trace(&rig);
    rig_ack(&rig, 1);
    acknowledge(1, 1, 1);
    rig_tick(&rig);
    rig_expect(&rig, "");
    acknowledge(2, 1, 1);
    rig_tick(&rig);
    rig_expect(&rig, "GOODBYE\nclose, linger\n");
}

static void a_broker_that_takes_no_reports_gets_none(void **state)
{
    (void)state;
    rig.capabilities = 0;
    begin();
    checkpoint(1, 10);
    progress(2, 5, "");
    second();
    rig_expect(&rig, "HEARTBEAT\n");
    worker_core_drain(&rig.core); /* the work would be lost: it has the drain's time */
    rig_end(&rig, 1, OUTCOME_FAILED, 5000);
    rig_end(&rig, 2, OUTCOME_COMPLETED, 5000);
    rig_tick(&rig);
    rig_expect(&rig, "RESULTS 1 hello=1 1:failed 2:completed\nCREDIT 0\n");
    rig_ack(&rig, 1);
    rig_tick(&rig);
    rig_expect(&rig, "GOODBYE\nclose, linger\n");
}

static void a_broker_that_takes_no_counts_gets_none(void **state)
{
    (void)state;
    begin();
    assert_int_equal(
        report_progress(job(1), &(struct progress){.done = 7, .total = PROGRESS_COUNT}), 0);
    progress(2, 5, "");
    rig_tick(&rig);
    rig_expect(&rig, "PROGRESS 2:1:5/100\n");
}

static void an_abandoned_run_says_nothing_more(void **state)
{
    (void)state;
    begin();
    checkpoint(1, 10);
    rig_tick(&rig);
    rig_name(&rig, MSG_ABANDON, 1, 1);
    rig_name(&rig, MSG_ABANDON, 2, 1);
    rig_forget_trace(&rig);
    checkpoint(1, 11);
    checkpoint(2, 20);
    second();
    rig_expect(&rig, "CREDIT 0\nHEARTBEAT\n"); /* both slots are still taken */
    rig_end(&rig, 1, OUTCOME_FAILED, 5000);
    rig_end(&rig, 2, OUTCOME_FAILED, 5000);
    assert_int_equal(rig.core.reports.over, 0);
}

/* Frames stay small however much is to be said. */
static void large_checkpoints_go_one_by_one(void **state)
{
    static uint8_t large[CHECKPOINT_MAX_BYTES] = {0xc6, 0, 0, 0xff, 0xfb};

    (void)state;
    begin();
    assert_int_equal(report_checkpoint(job(1), slice_of(large, sizeof large)), 0);
    assert_int_equal(report_checkpoint(job(2), slice_of(large, sizeof large)), 0);
    rig_tick(&rig);
    rig_expect(&rig, "CHECKPOINT 1:1:1\nCHECKPOINT 2:1:1\n");
}

static void acknowledgements_of_nothing_change_nothing(void **state)
{
    (void)state;
    begin();
    acknowledge(1, 1, 1);
    checkpoint(1, 10);
    acknowledge(1, 1, 1); /* it has not been sent */
    acknowledge(1, 2, 1);
    rig_tick(&rig);
    rig_expect(&rig, "CHECKPOINT 1:1:1=10\n");
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, rig_teardown)
    const struct CMUnitTest tests[] = {
        TEST(the_first_word_at_once_then_all_once_a_second),
        TEST(no_message_for_each_word),
        TEST(progress_is_no_heartbeat),
        TEST(a_newer_checkpoint_waits_for_the_acknowledgement),
        TEST(a_checkpoint_after_a_pause_does_not_wait),
        TEST(a_run_ends_after_its_newest_checkpoint),
        TEST(the_last_progress_comes_before_the_result),
        TEST(what_is_not_acknowledged_comes_again_before_the_results),
        TEST(a_drain_ends_when_checkpoints_are_acknowledged),
        TEST(a_broker_that_takes_no_reports_gets_none),
        TEST(a_broker_that_takes_no_counts_gets_none),
        TEST(an_abandoned_run_says_nothing_more),
        TEST(large_checkpoints_go_one_by_one),
        TEST(acknowledgements_of_nothing_change_nothing),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
