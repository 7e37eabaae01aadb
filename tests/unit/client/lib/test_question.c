/* test_question.c: a question to several brokers, from a client in the caller's own loop. It gets
 * at most one answer, and gets it in muster_client_process(). */
#include <setjmp.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stdlib.h>

#include <cmocka.h>
#include <poll.h>

#include "client/lib/question.h"
#include "tests/unit/client/lib/auto_broker.h"

#define BROKERS 2

static struct auto_broker brokers[BROKERS];
static muster_client_t *client;
static int answers, last_error;
static muster_reply_t *last;

static int setup(void **state)
{
    const char *endpoints[BROKERS];
    struct muster_client_status status = {0};
    (void)state;
    answers = 0;
    last = NULL;
    for (uint8_t i = 0; i < BROKERS; i++) {
        auto_broker_start_shard(&brokers[i], i);
        endpoints[i] = brokers[i].endpoint;
    }
    struct muster_client_options options = {
        .brokers = endpoints, .broker_count = BROKERS, .own_loop = true};
    int error = muster_client_new(&options, &client, NULL, 0);
    for (int i = 0; !error && i < PATIENCE_MS && status.connected < BROKERS; i++) {
        (void)poll(NULL, 0, 1);
        error = muster_client_status(client, &status);
    }
    return error;
}

static int teardown(void **state)
{
    (void)state;
    muster_client_destroy(&client);
    muster_reply_destroy(&last);
    for (size_t i = 0; i < BROKERS; i++)
        auto_broker_stop(&brokers[i]);
    return 0;
}

static void record_answer(void *user, int error, muster_reply_t *reply)
{
    assert_ptr_equal(user, &answers);
    answers++;
    last_error = error;
    muster_reply_destroy(&last);
    last = reply;
}

static void process_until_answers(int until)
{
    struct pollfd p = {muster_client_fd(client), POLLIN, 0};
    while (answers < until) {
        assert_int_equal(poll(&p, 1, PATIENCE_MS), 1);
        assert_true(muster_client_process(client) >= 0);
    }
}

/* The answer has the entries of both brokers, in the order of the IDs. */
static void test_the_answers_of_two_brokers_are_merged(void **state)
{
    const uint64_t ids[] = {256, 257, 512};
    struct ask a = ask_get(ids, 3);
    struct question *q;
    size_t bytes;
    (void)state;
    assert_int_equal(client_ask_async(client, &a, record_answer, &answers, &q), 0);
    assert_int_equal(answers, 0); /* only when it is processed */
    process_until_answers(1);
    assert_int_equal(last_error, 0);
    const uint8_t *body = muster_reply_body(last, &bytes);
    assert_true(bytes > 0);
    assert_int_equal(body[0], 0x93); /* an array of three */
    assert_int_equal(muster_client_process(client), 0);
}

static void test_many_concurrent_questions_are_all_answered(void **state)
{
    struct question *q;
    (void)state;
    for (uint64_t i = 0; i < 500; i++) {
        uint64_t id = 256 + i % BROKERS;
        struct ask a = ask_get(&id, 1);
        assert_int_equal(client_ask_async(client, &a, record_answer, &answers, &q), 0);
    }
    process_until_answers(500);
    assert_int_equal(answers, 500);
}

/* A caller that gives up on a question gets the reason, and its callback is never called. */
static void test_an_abandoned_question_never_calls_back(void **state)
{
    const uint64_t ids[] = {256, 257};
    struct ask a = ask_get(ids, 2);
    struct question *q;
    (void)state;
    brokers[1].mute = true;
    assert_int_equal(client_ask_async(client, &a, record_answer, &answers, &q), 0);
    int error = client_stop_asking(client, q); /* it may not even have been sent */
    assert_true(error == MUSTER_ETIMEOUT || error == MUSTER_ENOBROKER);
    brokers[1].mute = false;
    assert_int_equal(client_ask_async(client, &a, record_answer, &answers, &q), 0);
    process_until_answers(1);
    assert_int_equal(answers, 1);
}

/* Destroying the client answers its open questions with MUSTER_ECLOSED. */
static void test_destroying_the_client_fails_its_open_questions(void **state)
{
    const uint64_t ids[] = {256, 257};
    struct ask a = ask_get(ids, 2);
    struct question *q;
    (void)state;
    brokers[0].mute = brokers[1].mute = true;
    assert_int_equal(client_ask_async(client, &a, record_answer, &answers, &q), 0);
    assert_int_equal(muster_client_destroy(&client), 0);
    assert_int_equal(answers, 1);
    assert_int_equal(last_error, MUSTER_ECLOSED);
    assert_int_equal(client_ask_async(client, &a, record_answer, &answers, &q), MUSTER_EINVAL);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

/* A broker that knows no groups must not get a CANCEL that it might take for all jobs. */
static void test_older_brokers_are_not_asked_about_limits_or_groups(void **state)
{
    struct muster_limit limit = {.queue = "q", .rate = "5"};
    const struct muster_group_filter groups = {.queue = "q"};
    const struct client_search search = {.group_key = "g"};
    (void)state;
    muster_client_destroy(&client);
    brokers[0].old = true;
    assert_int_equal(auto_broker_new_client(&brokers[0], false, &client), 0);
    assert_int_equal(muster_limit_set(client, &limit, PATIENCE_MS, &last), MUSTER_EINVAL);
    assert_non_null(strstr(muster_reply_text(last), "rate: \"5\" has no period"));
    muster_reply_destroy(&last);
    assert_int_equal(muster_limit_set_max_waiting(client, "q", "5", PATIENCE_MS, &last),
                     MUSTER_EUNKNOWN_TYPE);
    limit.rate = "5/s";
    for (int i = 0; i < 5; i++) {
        muster_reply_destroy(&last);
        int error = i == 0   ? muster_limit_set(client, &limit, PATIENCE_MS, &last)
                    : i == 1 ? muster_limits(client, PATIENCE_MS, &last)
                    : i == 2 ? muster_groups(client, &groups, PATIENCE_MS, &last)
                    : i == 3 ? client_list(client, NULL, &search, 0, PATIENCE_MS, &last)
                             : client_cancel_all(client, NULL, &search, NULL, PATIENCE_MS, &last);
        assert_int_equal(error, MUSTER_EUNKNOWN_TYPE);
    }
}

static void test_older_brokers_are_not_asked_about_batches(void **state)
{
    const struct client_search search = {.batch = "b"};
    struct ask asks[] = {ask_batches(&(struct msg_batches){0}), ask_batch_results("b", 0, 0),
                         ask_list(NULL, &search, 0), ask_cancel_all(NULL, NULL),
                         ask_parked_all(MUSTER_PARKED_RETRY, NULL)};
    (void)state;
    ask_only_batch(&asks[3], "b");
    ask_only_batch(&asks[4], "b");
    muster_client_destroy(&client);
    brokers[0].old = true;
    assert_int_equal(auto_broker_new_client(&brokers[0], false, &client), 0);
    for (size_t i = 0; i < sizeof asks / sizeof asks[0]; i++) {
        muster_reply_destroy(&last);
        assert_int_equal(question_ask(client, &asks[i], PATIENCE_MS, &last), MUSTER_EUNKNOWN_TYPE);
    }
}

static void test_older_brokers_are_not_asked_about_steps(void **state)
{
    (void)state;
    muster_client_destroy(&client);
    brokers[0].old = true;
    assert_int_equal(auto_broker_new_client(&brokers[0], false, &client), 0);
    for (enum msg_type type = MSG_STEPS; type <= MSG_SIGNAL; type++) {
        struct ask a = ask_steps(&(struct msg){.type = type}, NULL);
        assert_int_equal(question_ask(client, &a, PATIENCE_MS, &last), MUSTER_EUNKNOWN_TYPE);
    }
}

static void test_invalid_signals_are_not_sent(void **state)
{
    static const char *const names[] = {NULL, "", "a\nb", "\xff"};
    (void)state;
    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++)
        assert_int_equal(muster_signal(client, 256, names[i], NULL, 0, PATIENCE_MS, &last),
                         MUSTER_EINVAL);
    assert_int_equal(muster_signal(client, 256, "a", "{}", 2, PATIENCE_MS, &last), MUSTER_EINVAL);
    assert_null(last);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_the_answers_of_two_brokers_are_merged),
        TEST(test_many_concurrent_questions_are_all_answered),
        TEST(test_an_abandoned_question_never_calls_back),
        TEST(test_destroying_the_client_fails_its_open_questions),
        TEST(test_older_brokers_are_not_asked_about_limits_or_groups),
        TEST(test_older_brokers_are_not_asked_about_batches),
        TEST(test_older_brokers_are_not_asked_about_steps),
        TEST(test_invalid_signals_are_not_sent),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
