/* test_memory.c: a client of two brokers, while each of its allocations fails in turn: calls return
 * errors, every accepted job gets one answer, and only what a broker has taken is acknowledged. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "tests/lib/sweep.h"
#include "tests/unit/client/lib/auto_broker.h"

#define BROKERS 2
/* After a failure, an answer may never come. That is allowed, so nothing depends on this time. */
#define HURRY_MS 30

static struct auto_broker brokers[BROKERS];
static struct sweep sweep;
static atomic_int accepted, answered, acknowledged;

static uint64_t round_timeout_ms(void)
{
    return sweep.round == 1 ? PATIENCE_MS : HURRY_MS;
}

static bool is_ok_or_fail_test(int error)
{
    bool expected = error == MUSTER_ENOMEM || error == MUSTER_ETIMEOUT || error == MUSTER_ENOBROKER;
    if (error && (sweep.round == 1 || !expected))
        fail_msg("allocation %u: %s", sweep.failing, err_code(error));
    return !error;
}

static void count_ack(void *user, const struct muster_ack *ack)
{
    (void)user;
    answered++;
    acknowledged += !ack->error;
}

static void ignore_job_end(void *user, const struct muster_end *end)
{
    (void)user;
    (void)end;
}

static void submit_jobs(muster_client_t *client)
{
    static const char *const keys[] = {NULL, "one", "two", "three"};
    struct muster_job job = MUSTER_JOB("k");
    job.on_ack = count_ack;
    job.nonblocking = true;
    for (size_t i = 0; i < sizeof keys / sizeof keys[0]; i++) {
        job.idempotency_key = keys[i];
        job.on_end = keys[i] ? NULL : ignore_job_end;
        int error = muster_submit(client, &job);
        accepted += !error;
        if (error != MUSTER_EFULL) /* its broker has not answered yet */
            (void)is_ok_or_fail_test(error);
    }
    (void)is_ok_or_fail_test(muster_client_flush(client, round_timeout_ms(), NULL));
}

static void submit_with_named_options(muster_client_t *client)
{
    muster_job_t *job = NULL;
    struct muster_ack ack;
    if (is_ok_or_fail_test(muster_job_new("k", &job)) &&
        is_ok_or_fail_test(muster_job_set(job, "queue", "q", NULL, 0)) &&
        is_ok_or_fail_test(muster_job_set_args(job, "\x01", 1)))
        acknowledged += is_ok_or_fail_test(
            muster_job_submit_wait(client, job, round_timeout_ms(), &ack, NULL, 0));
    muster_job_destroy(&job);
}

/* Each answer must be either complete or an error. */
static void try_get_list_and_pause(muster_client_t *client)
{
    static const uint64_t unknown[BROKERS] = {1u << 20, (1u << 20) + 1};
    muster_reply_t *reply = NULL;
    size_t bytes;
    if (is_ok_or_fail_test(muster_get(client, unknown, BROKERS, round_timeout_ms(), &reply))) {
        const void *body = muster_reply_body(reply, &bytes);
        assert_true(slice_is(slice_of(body, bytes), "\x92\xc0\xc0"));
    }
    muster_reply_destroy(&reply);
    (void)is_ok_or_fail_test(
        muster_list(client, &(struct muster_filter){0}, round_timeout_ms(), &reply));
    muster_reply_destroy(&reply);
    (void)is_ok_or_fail_test(muster_pause(client, "q", true, round_timeout_ms(), &reply));
    muster_reply_destroy(&reply);
}

static void run_work_with_new_client(void (*work)(muster_client_t *))
{
    const char *endpoints[BROKERS] = {brokers[0].endpoint, brokers[1].endpoint};
    struct muster_client_options options = {
        .brokers = endpoints, .broker_count = BROKERS, .name = "short"};
    muster_client_t *client = NULL;
    if (is_ok_or_fail_test(muster_client_new(&options, &client, NULL, 0)) &&
        is_ok_or_fail_test(muster_client_ready(client, round_timeout_ms(), NULL)))
        work(client);
    assert_int_equal(muster_client_destroy(&client), 0);
}

static void test_the_client_survives_each_failed_allocation(void **state)
{
    void (*const *work)(muster_client_t *) = *state;
    for (sweep = (struct sweep){0}; sweep_next(&sweep);) {
        accepted = answered = acknowledged = 0;
        for (uint8_t i = 0; i < BROKERS; i++) {
            auto_broker_start_shard(&brokers[i], i);
            brokers[i].end_jobs = true;
            sweep.spared[i] = brokers[i].thread;
        }
        sweep_arm(&sweep);
        run_work_with_new_client(*work);
        sweep_arm(NULL);
        for (int i = 0; i < BROKERS; i++)
            auto_broker_stop(&brokers[i]);
        assert_int_equal(answered, accepted);
        assert_true(acknowledged <= brokers[0].jobs + brokers[1].jobs);
    }
    assert_true(sweep.round > 20);
}

int main(void)
{
    static void (*works[])(muster_client_t *) = {submit_jobs, submit_with_named_options,
                                                 try_get_list_and_pause};
    const struct CMUnitTest tests[] = {
        {"submitting", test_the_client_survives_each_failed_allocation, NULL, NULL, &works[0]},
        {"options by name", test_the_client_survives_each_failed_allocation, NULL, NULL, &works[1]},
        {"asking", test_the_client_survives_each_failed_allocation, NULL, NULL, &works[2]},
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
