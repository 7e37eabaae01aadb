/* test_question.c: a question that the store answers, from its frame to its answer. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <stdlib.h>

#include "broker/run/broker.h"
#include "proto/json/json.h"
#include "proto/wire/wire.h"
#include "tests/lib/harness.h"

#define ROUTE 1

static struct harness h;
static struct translator translator = {.max_payload = 1000};
static struct broker broker; /* broker.body has the last answer */

static void encode_if_answer_action(void *ctx, const struct action *action)
{
    struct action a = *action;
    (void)ctx;
    a.route = 0; /* there is no socket */
    if (a.type == ACT_ANSWER)
        a.answer.by(&broker, &a);
}

static const struct harness_hooks hooks = {.action = encode_if_answer_action};

static void send_client_message(const struct msg *msg)
{
    const struct sender client = {.side = SIDE_CLIENT, .route = ROUTE, .key = &principal_anyone};
    struct event event;
    struct refusal refusal;
    struct buf bytes;
    buf_init(&bytes, 1u << 16);
    assert_int_equal(wire_encode(&bytes, msg), 0);
    struct blob *frame = blob_copy(buf_slice(&bytes));
    assert_int_equal(translate(&translator, &client, frame, &event, &refusal), 0);
    harness_step(&h, &event);
    harness_settle(&h);
    blob_unref(frame);
    buf_fini(&bytes);
}

/* Creates a schedule, and triggers it once. */
static void put_and_trigger_schedule(void)
{
    const struct msg_schedule daily = {.name = slice_str("daily"),
                                       .cron = slice_str("0 9 * * *"),
                                       .queue = slice_str("mail"),
                                       .kind = slice_str("report.daily")};
    struct buf map;
    buf_init(&map, 1u << 10);
    assert_int_equal(wire_encode_schedule(&map, &daily), 0);
    const uint8_t length[4] = {(uint8_t)map.len}, first[8] = {1}, now[8] = {0};
    struct msg put = {.type = MSG_SCHEDULE_PUT};
    put.schedule_put.source = slice_str("team.yaml");
    put.schedule_put.count = 1;
    put.schedule_put.lengths = slice_of(length, sizeof length);
    put.schedule_put.schedules = buf_slice(&map);
    send_client_message(&put);
    struct msg fire = {.type = MSG_FIRE};
    fire.fire.epoch = h.boot.epoch;
    fire.fire.count = 1;
    fire.fire.mode = FIRE_TRIGGER;
    fire.fire.revisions = slice_of(first, sizeof first);
    fire.fire.nominals_ms = slice_of(now, sizeof now);
    send_client_message(&fire);
    buf_fini(&map);
}

static void the_ledger_reply_shows_a_triggered_run(void **state)
{
    struct core_options options = CORE_OPTIONS_DEFAULT;
    struct event hello = {.type = EV_CLIENT_HELLO, .route = ROUTE};
    struct buf json;
    (void)state;
    buf_init(&broker.body, 1u << 16);
    buf_init(&json, 1u << 16);
    harness_start(&h, &options, &hooks, NULL);
    broker.core = h.core;
    hello.client_hello.session = (const uint8_t *)"0123456789abcdef";
    hello.client_hello.number = 1;
    harness_step(&h, &hello);
    put_and_trigger_schedule();
    send_client_message(&(struct msg){.type = MSG_LEDGER, .ledger = {.name = slice_str("daily")}});
    assert_int_equal(msgpack_to_json(buf_slice(&broker.body), &json), 0);
    assert_int_equal(buf_append(&json, "", 1), 0);
    assert_non_null(
        strstr((const char *)json.data, "\"verdict\":\"fired\",\"reason\":\"trigger\""));
    assert_non_null(strstr((const char *)json.data, "\"job_state\":\"no_worker\""));
    harness_stop(&h);
    buf_fini(&broker.body);
    buf_fini(&json);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(the_ledger_reply_shows_a_triggered_run)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
