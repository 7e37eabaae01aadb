/* MUSTER_DEFAULT_TIMEOUT in the real library, while a fake broker reports a slow upload. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "client/lib/client.h"
#include "proto/base/os/clock.h"
#include "tests/lib/fake_broker.h"

struct caller {
    muster_client_t *client;
    uint64_t timeout_ms;
    pthread_t thread;
    int error;
};

static void *submit(void *user)
{
    struct caller *caller = user;
    struct muster_job job = MUSTER_JOB("k");
    caller->error = muster_submit_wait(caller->client, &job, caller->timeout_ms, NULL, NULL, 0);
    return NULL;
}

static void *flush(void *user)
{
    struct caller *caller = user;
    caller->error = muster_client_flush(caller->client, caller->timeout_ms, NULL);
    return NULL;
}

static void start(struct caller *caller, void *(*call)(void *))
{
    assert_int_equal(pthread_create(&caller->thread, NULL, call, caller), 0);
}

static int finish(struct caller *caller)
{
    assert_int_equal(pthread_join(caller->thread, NULL), 0);
    return caller->error;
}

static void report_upload(struct fake_broker *broker, uint64_t duration_ms)
{
    const struct msg receiving = {.type = MSG_HEARTBEAT, .heartbeat.receiving = 1};
    for (uint64_t end_ms = clock_ms() + duration_ms; clock_ms() < end_ms;) {
        (void)fake_broker_receive(broker, 200);
        fake_broker_send(broker, &receiving);
    }
}

static void test_only_the_default_timeout_follows_an_upload(void **state)
{
    (void)state;
    struct fake_broker broker;
    muster_client_t *client;
    fake_broker_init(&broker);
    const char *endpoint = broker.endpoint;
    const struct muster_client_options options = {.brokers = &endpoint, .broker_count = 1};
    assert_int_equal(muster_client_new(&options, &client, NULL, 0), 0);
    fake_broker_welcome(&broker, 0);

    struct caller submitter = {.client = client, .timeout_ms = MUSTER_DEFAULT_TIMEOUT};
    struct caller patient = {.client = client, .timeout_ms = MUSTER_DEFAULT_TIMEOUT};
    struct caller limited = {.client = client, .timeout_ms = 1000};
    start(&submitter, submit);
    (void)fake_broker_expect(&broker, MSG_SUBMIT);
    start(&patient, flush);
    start(&limited, flush);
    report_upload(&broker, CLIENT_TIMEOUT_MS + 500);
    struct msg ack = {.type = MSG_SUBMIT_ACK};
    ack.submit_ack = (struct msg_submit_ack){.number = 1, .count = 1, .first_id = 256};
    fake_broker_send(&broker, &ack);

    assert_int_equal(finish(&submitter), 0);
    assert_int_equal(finish(&patient), 0);
    assert_int_equal(finish(&limited), MUSTER_ETIMEOUT);
    muster_client_destroy(&client);
    fake_broker_fini(&broker);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_only_the_default_timeout_follows_an_upload),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
