/* The client's session tells a slow transfer from a dead broker and from a lost answer. */
#include <time.h>

#include "tests/unit/client/lib/client_rig.h"

#define SILENCE_S    (CLIENT_SILENCE_MS / 1000)
#define PATIENCE_S   (CLIENT_PATIENCE_MS / 1000)
#define TRANSFER_S   (TRANSFER_MAX_MS / 1000)
#define LONG_S       70
#define NO_RECONNECT 0

/* What reaches the client in one second. */
typedef void traffic_fn(struct world *w);

static void silence(struct world *w)
{
    (void)w;
}

static void heartbeats(struct world *w)
{
    receive_empty_message(w, MSG_HEARTBEAT);
}

static void download(struct world *w)
{
    client_core_receiving(&w->core, w->now_ms);
}

static void upload(struct world *w)
{
    receive_message(w, &(struct msg){.type = MSG_HEARTBEAT, .heartbeat.receiving = 1});
}

static void results(struct world *w)
{
    receive_done(w, w->core.done_seen + 1, 1);
}

static void results_and_heartbeats(struct world *w)
{
    heartbeats(w);
    results(w);
}

static void acks_in_order(struct world *w)
{
    heartbeats(w);
    receive_ack(w, client_core_confirmed(&w->core) + 1);
}

static void later_requests(struct world *w)
{
    send_request(w, 7);
    receive_message(w, &(struct msg){.type = MSG_REPLY, .request = w->requests[7].number});
}

static void later_transfers(struct world *w)
{
    later_requests(w);
    upload(w);
    download(w);
}

/* Returns in which second the client reconnects, or NO_RECONNECT. */
static unsigned run(struct world *w, traffic_fn *traffic, unsigned seconds)
{
    for (unsigned second = 1; second <= seconds; second++) {
        w->trace[0] = '\0';
        advance_to(w, w->now_ms + 1000);
        if (strstr(w->trace, "connect"))
            return second;
        traffic(w);
    }
    return NO_RECONNECT;
}

static struct world *with_one_submit(void **state)
{
    struct world *w = connect_and_welcome_client(state);
    submit(w, 1);
    return w;
}

static uint64_t submit_progress_ms(const struct world *w)
{
    return unanswered_progress_ms(&w->core.unanswered, &w->submits[1].unanswered, 5000);
}

static void test_download_lasts_until_the_bytes_stop(void **state)
{
    struct world *w = connect_and_welcome_client(state);
    send_request(w, 1);
    assert_int_equal(run(w, download, LONG_S), NO_RECONNECT);
    assert_int_equal(run(w, silence, LONG_S), SILENCE_S);
}

static void test_bytes_count_before_welcome(void **state)
{
    struct world *w = *state;
    advance_to(w, 1000);
    assert_int_equal(run(w, download, LONG_S), NO_RECONNECT);
    assert_int_equal(run(w, silence, LONG_S), SILENCE_S);
}

static void test_patience_counts_from_the_end_of_an_upload(void **state)
{
    struct world *w = with_one_submit(state);
    send_request(w, 1);
    assert_int_equal(run(w, upload, LONG_S), NO_RECONNECT);
    later_requests(w); /* answered before the submit is stored */
    assert_int_equal(run(w, heartbeats, LONG_S), PATIENCE_S);
}

static void test_answer_to_an_earlier_heartbeat_does_not_end_an_upload(void **state)
{
    struct world *w = with_one_submit(state);
    assert_int_equal(run(w, silence, 1), NO_RECONNECT);
    submit(w, 2);
    assert_int_equal(run(w, acks_in_order, 1), NO_RECONNECT);
    assert_int_equal(run(w, upload, LONG_S), NO_RECONNECT);
}

static void test_endless_upload_is_given_up(void **state)
{
    assert_int_equal(run(with_one_submit(state), upload, 2 * TRANSFER_S),
                     1 + TRANSFER_S + PATIENCE_S);
}

static void test_submits_wait_behind_earlier_ones(void **state)
{
    struct world *w = connect_and_welcome_client(state);
    for (unsigned i = 1; i <= 60; i++)
        submit(w, i);
    assert_int_equal(run(w, acks_in_order, 60), NO_RECONNECT);
}

static void test_answer_waits_behind_results(void **state)
{
    assert_int_equal(run(with_one_submit(state), results, LONG_S), NO_RECONNECT);
}

static void test_answer_that_begins_late_is_not_cut(void **state)
{
    struct world *w = connect_and_welcome_client(state);
    send_request(w, 1);
    assert_int_equal(run(w, later_requests, PATIENCE_S - 2), NO_RECONNECT);
    assert_int_equal(run(w, download, LONG_S), NO_RECONNECT);
    assert_int_equal(run(w, heartbeats, LONG_S), SILENCE_S);
}

static void test_unrelated_traffic_does_not_hide_a_lost_answer(void **state)
{
    traffic_fn *const unrelated[] = {later_requests, later_transfers, results_and_heartbeats};
    for (size_t i = 0; i < sizeof unrelated / sizeof unrelated[0]; i++) {
        client_rig_setup(state);
        struct world *w = with_one_submit(state);
        assert_int_equal(run(w, unrelated[i], 10), NO_RECONNECT);
        assert_int_equal(submit_progress_ms(w), 0);
        assert_in_range(10 + run(w, unrelated[i], LONG_S), PATIENCE_S, PATIENCE_S + 1);
    }
}

static void test_uploading_again_and_again_is_no_progress(void **state)
{
    struct world *w = with_one_submit(state);
    for (unsigned sends = 1; sends <= UNANSWERED_SENDS_MAX + 1; sends++) {
        assert_int_equal(run(w, upload, LONG_S), NO_RECONNECT);
        assert_int_equal(submit_progress_ms(w), sends <= UNANSWERED_SENDS_MAX ? w->now_ms : 0);
        receive_busy(w, 1, 500, "disk_reserve");
    }
}

static void test_keepalive_finds_a_frozen_broker(void **state)
{
    struct world *w = connect_and_welcome_client(state);
    client_core_keepalive(&w->core, w->now_ms);
    assert_int_equal(run(w, heartbeats, 1), NO_RECONNECT);
    assert_trace(w, "HEARTBEAT ");
    assert_int_equal(run(w, silence, LONG_S), NO_RECONNECT);
    client_core_keepalive(&w->core, w->now_ms);
    assert_int_equal(run(w, silence, LONG_S), SILENCE_S);
}

static void test_short_patience_counts_behind_other_messages(void **state)
{
    (void)state;
    struct unanswered_message usual = {0}, impatient = {0};
    struct unanswered u;
    unanswered_init(&u);
    unanswered_add(&u, &usual, CLIENT_PATIENCE_MS, 1);
    unanswered_add(&u, &impatient, 1000, 2);
    assert_int_equal(unanswered_deadline(&u), 1002);
    unanswered_remove(&impatient);
    assert_int_equal(unanswered_deadline(&u), 1 + CLIENT_PATIENCE_MS);
}

/* This needs milliseconds of CPU time, or minutes if each answer visits all messages. */
static void test_answers_in_order_take_constant_time(void **state)
{
    (void)state;
    enum { COUNT = 200000, HELD_MS = 100 * CLIENT_PATIENCE_MS };
    static struct unanswered_message held, messages[COUNT];
    const struct msg reply = {.type = MSG_REPLY};
    const clock_t limit = clock() + 5 * CLOCKS_PER_SEC;
    struct unanswered u;
    uint64_t now_ms = 1;
    unanswered_init(&u);
    unanswered_add(&u, &held, HELD_MS, now_ms);
    for (size_t i = 0; i < COUNT; i++)
        unanswered_add(&u, &messages[i], CLIENT_PATIENCE_MS, now_ms);
    for (size_t i = 0; i < COUNT; i++) {
        assert_int_equal(unanswered_deadline(&u), now_ms + CLIENT_PATIENCE_MS);
        now_ms++;
        unanswered_on_answer(&u, &messages[i], now_ms);
        unanswered_remove(&messages[i]);
        unanswered_on_message(&u, &reply, now_ms);
        if (i % 1000 == 0)
            assert_true(clock() < limit);
    }
    assert_int_equal(unanswered_deadline(&u), 1 + HELD_MS);
}

#define TEST(name) cmocka_unit_test_setup(name, client_rig_setup)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_download_lasts_until_the_bytes_stop),
        TEST(test_bytes_count_before_welcome),
        TEST(test_patience_counts_from_the_end_of_an_upload),
        TEST(test_answer_to_an_earlier_heartbeat_does_not_end_an_upload),
        TEST(test_endless_upload_is_given_up),
        TEST(test_submits_wait_behind_earlier_ones),
        TEST(test_answer_waits_behind_results),
        TEST(test_answer_that_begins_late_is_not_cut),
        TEST(test_unrelated_traffic_does_not_hide_a_lost_answer),
        TEST(test_uploading_again_and_again_is_no_progress),
        TEST(test_keepalive_finds_a_frozen_broker),
        TEST(test_short_patience_counts_behind_other_messages),
        TEST(test_answers_in_order_take_constant_time),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
