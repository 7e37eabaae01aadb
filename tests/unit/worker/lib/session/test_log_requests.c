/* test_log_requests.c: when a request for the log of a running job is answered, and with what. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

#include "tests/unit/worker/lib/session/core_rig.h"

static void request_log(uint64_t number, uint64_t job, uint64_t offset, uint64_t hold_ms)
{
    struct msg m = {.type = MSG_LOG, .request = number};

    m.log.id = ID(job);
    m.log.run = 1;
    m.log.offset = offset;
    m.log.hold_ms = hold_ms;
    worker_core_message(&rig.core, &m, rig.now);
}

/* Connects the worker, and starts job 1. */
static void start_with_running_job(void)
{
    rig_serve(&rig);
    rig_jobs(&rig, 1, 1);
    assert_true(rig_begin(&rig, 1));
    rig_wait(&rig, RELEASE_AFTER_MS);
    rig_forget_trace(&rig);
}

static void existing_output_is_sent_at_once(void **state)
{
    (void)state;
    start_with_running_job();
    rig.log = "hello\n";
    request_log(7, 1, 0, 20000);
    request_log(8, 1, 3, 0);
    rig_tick(&rig);
    rig_expect(&rig, "LOG_PART 7: 0=hello\n\nLOG_PART 8: 3=lo\n\n");
}

static void a_request_waits_for_new_output(void **state)
{
    (void)state;
    start_with_running_job();
    rig.log = "hello\n";
    request_log(7, 1, 6, 900);
    request_log(8, 1, 6, 300);
    rig_tick(&rig);
    rig_expect(&rig, "");
    assert_int_equal(worker_core_deadline(&rig.core), rig.now + 300);
    rig_wait(&rig, 300);
    rig_expect(&rig, "LOG_PART 8: 6\n");
    rig.log = "hello\nagain\n";
    rig_tick(&rig);
    rig_expect(&rig, "LOG_PART 7: 6=again\n\n");
}

static void the_end_of_a_run_answers_waiting_requests(void **state)
{
    struct job_note *note;

    (void)state;
    start_with_running_job();
    request_log(7, 1, 10, 20000); /* of 14 bytes the last 6 are reported */
    request_log(8, 1, 0, 20000);
    note = job_note(rig.jobs[0]);
    note->log = malloc(6);
    memcpy(note->log, "abcdef", 6);
    note->log_len = 6;
    note->log_bytes = 14;
    rig_end(&rig, 1, OUTCOME_FAILED, 1000);
    rig_expect(&rig, "LOG_PART 7: 10=cdef\nLOG_PART 8: 0\n");
}

static void a_job_that_is_not_here_is_answered_at_once(void **state)
{
    (void)state;
    start_with_running_job();
    request_log(7, 2, 5, 20000);
    rig_expect(&rig, "LOG_PART 7: 5\n");
}

static void a_new_connection_drops_old_requests(void **state)
{
    (void)state;
    start_with_running_job();
    request_log(7, 1, 0, 20000);
    rig_send(&rig, MSG_UNKNOWN);
    rig_welcome(&rig, 7, 0);
    rig_forget_trace(&rig);
    rig.log = "hello\n";
    rig_tick(&rig);
    assert_null(strstr(rig.trace, "LOG_PART"));
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, rig_setup, rig_teardown)
    const struct CMUnitTest tests[] = {
        TEST(existing_output_is_sent_at_once),
        TEST(a_request_waits_for_new_output),
        TEST(the_end_of_a_run_answers_waiting_requests),
        TEST(a_job_that_is_not_here_is_answered_at_once),
        TEST(a_new_connection_drops_old_requests),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
