/* test_capabilities.c: the capability that each row of job_options.def needs in a SUBMIT, a
 * SCHEDULE and a DEFAULTS_SET. If a new row claims a released capability, that release gets the
 * option and may silently ignore it. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

#include "client/lib/client.h"
#include "proto/wire/wire.h"
#include "tests/unit/client/lib/auto_broker.h"

/* The rows of each capability, each between spaces. The list of a released capability never
 * changes. If a broker lacks several, the error names the first. */
static const struct group {
    uint64_t capability;
    const char *feature, *rows;
} groups[] = {
    {CAN_BATCHES, "batches", " batch after run_if expect keep_result "},
    {CAN_FLOW, "groups and unique jobs",
     " group_key ordered skip_parked unique_key unique_until debounce debounce_max "},
    {CAN_ON_FAILURE, "the on_failure and discard_failed options", " on_failure discard_failed "},
    {CAN_SAGAS, "the handle_cancelled option", " handle_cancelled "},
    {CAN_LIFETIME, "the idempotency_until and retain_for options",
     " idempotency_until retain_for "},
    {CAN_NONE, NULL,
     " queue priority delay at max_attempts backoff run_timeout expires_in idempotency_key meta"
     " stall total_timeout traceparent "},
};

static const struct group *group_of(enum job_option option)
{
    char word[64];
    (void)snprintf(word, sizeof word, " %s ", job_option_rows[option].key);
    for (size_t i = 0; i < sizeof groups / sizeof groups[0]; i++)
        if (strstr(groups[i].rows, word))
            return &groups[i];
    fail_msg("job_options.def: this test does not list %s. Never add a row to a released "
             "capability: that release would get the option without knowing it. Add a bit to "
             "capabilities.def, and list the row under that one. List it under NONE only if older "
             "brokers may ignore the option.",
             job_option_rows[option].key);
    return NULL;
}

static void set_any_value(struct job_options *options, enum job_option option)
{
    static const char *const texts[] = {"2",
                                        "2s",
                                        "true",
                                        "ended",
                                        "fixed:2s",
                                        "2030-01-31T09:00:00Z",
                                        "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01"};
    char why[JOB_OPTION_WHY_SIZE];
    for (size_t i = 0; job_option_set(options, option, texts[i], why); i++)
        assert_true(i + 1 < sizeof texts / sizeof texts[0]);
}

static void check_submit(enum job_option a, enum job_option b)
{
    const struct group *x = group_of(a), *y = group_of(b), *first = x < y ? x : y;
    struct job_options options = job_options_none, sent;
    struct buf texts;
    char why[200];
    set_any_value(&options, a);
    set_any_value(&options, b);
    buf_init(&texts, 4096);
    assert_int_equal(job_options_copy_without_keys(&sent, &options, &texts), 0);
    assert_null(job_options_why_unsupported(&sent, x->capability | y->capability));
    if (first->capability) {
        (void)snprintf(why, sizeof why, "the broker is too old to support %s; upgrade it",
                       first->feature);
        assert_non_null(job_options_why_unsupported(&sent, ~first->capability));
        assert_string_equal(job_options_why_unsupported(&sent, 0), why);
    }
    buf_fini(&texts);
}

static void test_submits(void **state)
{
    (void)state;
    for (enum job_option a = 0; a < JOB_OPTIONS; a++) {
        struct job_options options = job_options_none;
        char why[JOB_OPTION_WHY_SIZE];
        for (enum job_option b = 0; b < JOB_OPTIONS; b++)
            check_submit(a, b);
        assert_int_equal(job_option_set(&options, a, "none", why), 0);
        if (options.own)
            assert_null(job_options_why_unsupported(&options, 0));
    }
}

static uint64_t needs_of(muster_client_t *client, struct msg *request)
{
    struct call *call;
    muster_reply_t *reply;
    assert_int_equal(client_ask(client, request, 0, -1, &call), 0);
    uint64_t needs = call->request.needs;
    assert_int_not_equal(client_take(client, call, 1, &reply), 0);
    return needs;
}

/* `value` is a number, or the length of a text. */
static void set_field(void *field, const struct job_option_row *row, uint64_t value)
{
    if (JOB_OPTION_HAS_TEXT(row->kind) && row->kind != JOB_OPTION_IS_BACKOFF)
        *(struct slice *)field = slice_of("a", value);
    else
        *(uint64_t *)field = value;
}

static void check_requests(muster_client_t *client, enum job_option option, uint64_t value)
{
    const struct job_option_row *row = &job_option_rows[option];
    uint64_t expected = value || row->unsaid ? group_of(option)->capability : 0;
    struct msg set = {.type = MSG_DEFAULTS_SET, .defaults_set.has = row->defaults.bit};
    set_field((char *)&set.defaults_set + row->defaults.at, row, value);
    assert_int_equal(needs_of(client, &set) | CAN_DEFAULTS, expected | CAN_DEFAULTS);

    struct slice name = slice_str("a");
    struct msg_schedule s = {.has = row->schedule.bit, .name = name, .queue = name, .kind = name};
    struct buf encoded;
    set_field((char *)&s + row->schedule.at, row, value);
    buf_init(&encoded, 4096);
    assert_int_equal(wire_encode_schedule(&encoded, &s), 0);
    const uint8_t length[4] = {(uint8_t)encoded.len};
    struct msg put = {.type = MSG_SCHEDULE_PUT,
                      .schedule_put = {.count = 1,
                                       .lengths = slice_of(length, sizeof length),
                                       .schedules = buf_slice(&encoded)}};
    assert_int_equal(needs_of(client, &put), expected);
    buf_fini(&encoded);
}

static void test_schedules_and_defaults(void **state)
{
    static struct auto_broker broker;
    muster_client_t *client;
    (void)state;
    auto_broker_start(&broker);
    broker.mute = true;
    assert_int_equal(auto_broker_new_client(&broker, false, &client), 0);
    assert_int_equal(needs_of(client, &(struct msg){.type = MSG_DEFAULTS_SET}), CAN_DEFAULTS);
    for (enum job_option i = 0; i < JOB_OPTIONS; i++)
        for (uint64_t value = 0; value <= 1 && job_option_rows[i].defaults.bit; value++)
            check_requests(client, i, value);
    muster_client_destroy(&client);
    auto_broker_stop(&broker);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_submits),
                                       cmocka_unit_test(test_schedules_and_defaults)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
