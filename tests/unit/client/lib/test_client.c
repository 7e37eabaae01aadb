/* The real library, threads and sockets included, against a broker of a few lines. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stdio.h>
#include <time.h>

#include <cmocka.h>

#include "muster/client.h"
#include "proto/base/err.h"
#include "proto/base/os/clock.h"
#include "tests/unit/client/lib/auto_broker.h"

static struct auto_broker broker;
static muster_client_t *client;
static atomic_int acked, failed, ended;
static uint64_t first_id, last_id;

static int setup(void **state)
{
    (void)state;
    acked = failed = ended = 0;
    first_id = last_id = 0;
    auto_broker_start(&broker);
    return auto_broker_new_client(&broker, false, &client);
}

static int teardown(void **state)
{
    (void)state;
    muster_client_destroy(&client);
    auto_broker_stop(&broker);
    return 0;
}

static void count_ack(void *user, const struct muster_ack *ack)
{
    (void)user;
    if (ack->error) {
        failed++;
        return;
    }
    if (!first_id)
        first_id = ack->id;
    last_id = ack->id;
    acked++;
}

static void count_end(void *user, const struct muster_end *end)
{
    (void)user;
    assert_string_equal(end->state, "completed");
    ended++;
}

static void submit_many(int count)
{
    struct muster_job job = MUSTER_JOB("k");
    job.on_ack = count_ack;
    for (int i = 0; i < count; i++)
        assert_int_equal(muster_submit(client, &job), 0);
}

static void test_submits_and_learns_the_ids(void **state)
{
    (void)state;
    submit_many(100000);
    assert_int_equal(muster_client_flush(client, PATIENCE_MS, NULL), 0);
    assert_int_equal(acked, 100000);
    assert_int_equal(broker.jobs, 100000);
    assert_int_equal(last_id - first_id, 99999 * 256);
    assert_in_range(broker.submits, 100000 / 512, 100000 / 10); /* slower threads: smaller ones */
    muster_client_destroy(&client);
    assert_true(wait_for_count(&broker.goodbyes, 1));
}

static void test_one_job_waits_for_nobody(void **state)
{
    (void)state;
    struct muster_job job = MUSTER_JOB("k");
    struct muster_ack ack;
    char text[64];
    for (uint64_t i = 1; i <= 100; i++) {
        assert_int_equal(muster_submit_wait(client, &job, PATIENCE_MS, &ack, text, sizeof text), 0);
        assert_int_equal(ack.id, i * 256);
    }
    assert_int_equal(broker.submits, 100);
}

static void test_nothing_is_lost_or_doubled_when_the_route_is_forgotten(void **state)
{
    (void)state;
    for (int round = 1; round <= 20; round++) {
        submit_many(2000);
        broker.lose = 2;
        broker.unknown = 1;
        submit_many(2000);
        assert_int_equal(muster_client_flush(client, PATIENCE_MS, NULL), 0);
        assert_int_equal(acked, round * 4000);
        assert_int_equal(broker.jobs, round * 4000);
    }
    assert_true(broker.hellos > 1);
    assert_true(broker.resent > 0);
    assert_int_equal(failed, 0);
}

static void test_busy_is_tried_again(void **state)
{
    (void)state;
    broker.busy = 5;
    submit_many(5000);
    assert_int_equal(muster_client_flush(client, PATIENCE_MS, NULL), 0);
    assert_int_equal(acked, 5000);
    assert_int_equal(broker.jobs, 5000);
}

static void test_full_disk_is_tried_again(void **state)
{
    broker.disk_full = true;
    test_busy_is_tried_again(state);
}

static void test_end_is_told_also_before_the_acknowledgement(void **state)
{
    (void)state;
    struct muster_job job = MUSTER_JOB("k");
    job.on_ack = count_ack;
    job.on_end = count_end;
    broker.end_jobs = true;
    for (int i = 0; i < 1000; i++)
        assert_int_equal(muster_submit(client, &job), 0);
    assert_true(wait_for_count(&ended, 1000));
    assert_int_equal(acked, 1000);
    (void)wait_for_count(&broker.done_acks, 1); /* it leaves after the callback */
    assert_true(broker.done_acks > 0);
}

/* No broker of ours does that; it must not cost memory, which a sanitizer sees. */
static void test_one_id_for_many_jobs(void **state)
{
    (void)state;
    struct muster_job job = MUSTER_JOB("k");
    job.on_ack = count_ack;
    job.on_end = count_end;
    broker.one_id = true;
    for (int i = 0; i < 1000; i++)
        assert_int_equal(muster_submit(client, &job), 0);
    assert_true(wait_for_count(&acked, 1000));
    assert_int_equal(ended, 0);
}

static void test_full_window_blocks_or_says_so(void **state)
{
    (void)state;
    broker.mute = true;
    muster_client_destroy(&client); /* it may have been answered already */
    assert_int_equal(auto_broker_new_client(&broker, false, &client), 0);
    struct muster_job job = MUSTER_JOB("k");
    job.nonblocking = true;
    assert_int_equal(muster_submit(client, &job), MUSTER_EFULL); /* no broker has spoken */
    broker.mute = false;
    assert_int_equal(muster_client_ready(client, PATIENCE_MS, NULL), 0);
    broker.mute = true;
    int taken = 0;
    while (muster_submit(client, &job) == 0)
        taken++;
    assert_in_range(taken, 4 * 512, 80 * 512);
    struct muster_client_status status;
    assert_int_equal(muster_client_status(client, &status), 0);
    assert_int_equal(status.pending, taken);
}

static void test_request_is_answered(void **state)
{
    (void)state;
    uint64_t id = 5;
    muster_reply_t *reply;
    assert_int_equal(muster_get(client, &id, 1, PATIENCE_MS, &reply), 0);
    size_t bytes;
    const uint8_t *body = muster_reply_body(reply, &bytes);
    assert_int_equal(bytes, 2);
    assert_int_equal(body[0], 0x91);
    muster_reply_destroy(&reply);
    assert_null(reply);
}

static void test_wait_is_renewed_until_the_job_has_ended(void **state)
{
    (void)state;
    uint64_t id = 5;
    muster_reply_t *reply;
    broker.waits = 3;
    assert_int_equal(muster_wait(client, &id, 1, PATIENCE_MS, &reply), 0);
    assert_int_equal(broker.waits, 0);
    muster_reply_destroy(&reply);
    broker.waits = 1000000;
    assert_int_equal(muster_wait(client, &id, 1, 20, &reply), MUSTER_ETIMEOUT);
    assert_non_null(reply); /* how it stood last */
    muster_reply_destroy(&reply);
}

static void test_times_out_and_names_the_reason(void **state)
{
    (void)state;
    muster_reply_t *reply;
    assert_int_equal(muster_client_ready(client, PATIENCE_MS, NULL), 0);
    /* The fake broker does not know QUEUES. */
    assert_int_equal(muster_queues(client, 50, &reply), MUSTER_ETIMEOUT);
    assert_null(reply);
    broker.busy = 1000000;
    struct muster_job job = MUSTER_JOB("k");
    struct muster_ack ack;
    char text[64];
    struct muster_client_status status = {0};
    assert_int_equal(muster_submit(client, &job), 0);
    for (int i = 0; i < PATIENCE_MS && status.error != MUSTER_EBUSY; i++) {
        clock_sleep_ms(1);
        assert_int_equal(muster_client_status(client, &status), 0);
    }
    assert_int_equal(muster_submit_wait(client, &job, 50, &ack, text, sizeof text), MUSTER_EBUSY);
}

static void test_no_broker(void **state)
{
    (void)state;
    muster_client_t *lonely;
    const char *endpoint = "ipc:///nonexistent/muster,1"; /* one: the comma is of the path */
    struct muster_client_status status;
    struct muster_client_options options = {.brokers = &endpoint, .broker_count = 1};
    char why[128];
    assert_int_equal(muster_client_new(&options, &lonely, why, sizeof why), 0);
    assert_int_equal(muster_client_ready(lonely, 50, NULL), MUSTER_ENOBROKER);
    assert_int_equal(muster_client_status(lonely, &status), 0);
    assert_int_equal(status.brokers, 1);
    muster_reply_t *reply;
    assert_int_equal(muster_queues(lonely, 50, &reply), MUSTER_ENOBROKER);
    struct muster_job job = MUSTER_JOB("k");
    struct muster_ack ack;
    char text[64];
    assert_int_equal(muster_submit_wait(lonely, &job, 50, &ack, text, sizeof text),
                     MUSTER_ENOBROKER);
    assert_string_equal(text, "cannot reach the broker");
    muster_client_destroy(&lonely);
    endpoint = "nonsense";
    assert_int_equal(muster_client_new(&options, &lonely, why, sizeof why), MUSTER_EINVAL);
    assert_string_equal(why, "invalid endpoint \"nonsense\": it must begin with tcp:// or ipc://");
    endpoint = "127.0.0.1:7670";
    assert_int_equal(muster_client_new(&options, &lonely, why, sizeof why), MUSTER_EINVAL);
    assert_string_equal(why, "invalid endpoint \"127.0.0.1:7670\": write tcp://127.0.0.1:7670");
}

static void test_wrong_options_are_refused(void **state)
{
    (void)state;
    static const struct {
        struct muster_client_options options;
        const char *why;
    } rows[] = {
        {{.name = "a b"}, "invalid client name \"a b\""},
        {{.batch = 600}, "invalid batch size: 600 is not between 1 and 512"},
    };
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        muster_client_t *none;
        char why[128];
        assert_int_equal(muster_client_new(&rows[i].options, &none, why, sizeof why),
                         MUSTER_EINVAL);
        assert_null(none);
        assert_string_equal(why, rows[i].why);
        assert_int_equal(muster_client_new(&rows[i].options, &none, NULL, 0), MUSTER_EINVAL);
    }
}

static void test_a_list_of_nobody_takes_no_longer_than_it_may(void **state)
{
    (void)state;
    muster_client_t *lonely;
    muster_reply_t *reply;
    const char *endpoint = "ipc:///nonexistent/muster";
    struct muster_client_options options = {.brokers = &endpoint, .broker_count = 1};
    /* A busy machine may delay one try. A client that waits twice is late in all of them. */
    uint64_t took_ms = UINT64_MAX;
    for (int i = 0; i < 10 && took_ms > 1900; i++) {
        assert_int_equal(muster_client_new(&options, &lonely, NULL, 0), 0);
        uint64_t began_ms = clock_ms();
        assert_int_equal(muster_queues(lonely, 1000, &reply), MUSTER_ENOBROKER);
        took_ms = clock_ms() - began_ms;
        muster_client_destroy(&lonely);
    }
    assert_in_range(took_ms, 1000, 1900);
}

static void test_wrong_jobs_are_refused_at_once(void **state)
{
    (void)state;
    assert_int_equal(muster_client_ready(client, PATIENCE_MS, NULL), 0);
    struct muster_job job = MUSTER_JOB("not a name");
    assert_int_equal(muster_submit(client, &job), MUSTER_EINVAL);
    job.kind = "k";
    job.args = "\x92\x01"; /* an array of two with one entry */
    job.args_bytes = 2;
    assert_int_equal(muster_submit(client, &job), MUSTER_EINVAL);
    job = (struct muster_job)MUSTER_JOB("k");
    job.idempotency_key = "caf\xe9"; /* Latin-1; a broker would refuse it with all jobs around it */
    assert_int_equal(muster_submit(client, &job), MUSTER_EINVAL);
    assert_int_equal(muster_submit_wait(client, &job, PATIENCE_MS, NULL, NULL, 0), MUSTER_EINVAL);
}

/* ---- jobs by name ---- */

static void test_a_job_by_name(void **state)
{
    (void)state;
    muster_job_t *job;
    struct muster_ack ack;
    char why[200];
    assert_int_equal(muster_job_new("a b", &job), MUSTER_EINVAL);
    assert_null(job);
    assert_int_equal(muster_job_new("k", &job), 0);
    assert_int_equal(muster_job_set(job, "max_attempts", "3", why, sizeof why), 0);
    assert_int_equal(muster_job_set(job, "max_attempts", "none", NULL, 0), 0);
    assert_int_equal(muster_job_set_args(job, "\xc1", 1), MUSTER_EINVAL);
    assert_int_equal(muster_job_set_args(job, "\x2a", 1), 0);
    assert_int_equal(muster_job_submit_wait(client, job, PATIENCE_MS, &ack, why, sizeof why), 0);
    assert_true(ack.id);
    assert_int_equal(muster_job_set_callbacks(job, count_ack, NULL, NULL), 0);
    for (int i = 0; i < 10; i++)
        assert_int_equal(muster_job_submit(client, job, false), 0);
    muster_job_destroy(&job); /* they are on their way */
    assert_null(job);
    muster_job_destroy(&job);
    assert_int_equal(muster_client_flush(client, PATIENCE_MS, NULL), 0);
    assert_int_equal(acked, 10);
    assert_int_equal(broker.jobs, 11);
}

static void test_what_is_wrong_with_an_option(void **state)
{
    (void)state;
    static const struct {
        const char *name, *value, *why;
    } rows[] = {
        {"max_attempts", "x", "max_attempts: \"x\" is not a number from 1 to 1000000"},
        {"max_atempts", "5", "unknown option \"max_atempts\"; did you mean \"max_attempts\"?"},
        {"queue", "a b", "queue: \"a b\" is not a valid name"},
        {"idempotency_key", "", "idempotency_key: must not be empty"},
        {"idempotency_key", "caf\xe9", "idempotency_key: must be UTF-8"},
        {"delay", "5", "delay: \"5\" is not a duration: it has no unit"},
        {"queue", NULL, "the value is NULL"},
        {NULL, "5", "the name is NULL"},
    };
    muster_job_t *job;
    char why[200];
    assert_int_equal(muster_job_new("k", &job), 0);
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        assert_int_equal(muster_job_set(job, rows[i].name, rows[i].value, why, sizeof why),
                         MUSTER_EINVAL);
        if (strncmp(why, rows[i].why, strlen(rows[i].why)) != 0)
            fail_msg("%s", why);
        assert_int_equal(muster_job_set(job, rows[i].name, rows[i].value, NULL, 0), MUSTER_EINVAL);
    }
    assert_int_equal(muster_job_set(NULL, "queue", "q", why, sizeof why), MUSTER_EINVAL);
    assert_int_equal(muster_job_submit(client, NULL, false), MUSTER_EINVAL);
    assert_int_equal(muster_job_submit_wait(client, NULL, 0, NULL, why, sizeof why), MUSTER_EINVAL);
    muster_job_destroy(&job);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
        TEST(test_submits_and_learns_the_ids),
        TEST(test_one_job_waits_for_nobody),
        TEST(test_nothing_is_lost_or_doubled_when_the_route_is_forgotten),
        TEST(test_busy_is_tried_again),
        TEST(test_full_disk_is_tried_again),
        TEST(test_end_is_told_also_before_the_acknowledgement),
        TEST(test_one_id_for_many_jobs),
        TEST(test_full_window_blocks_or_says_so),
        TEST(test_request_is_answered),
        TEST(test_wait_is_renewed_until_the_job_has_ended),
        TEST(test_times_out_and_names_the_reason),
        TEST(test_no_broker),
        TEST(test_wrong_options_are_refused),
        TEST(test_a_list_of_nobody_takes_no_longer_than_it_may),
        TEST(test_wrong_jobs_are_refused_at_once),
        TEST(test_a_job_by_name),
        TEST(test_what_is_wrong_with_an_option),
    };
    return cmocka_run_group_tests_name("client", tests, NULL, NULL);
}
