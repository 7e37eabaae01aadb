/* test_redact.c: which values of a job are hidden in answers, and which are not. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "client/web/request/redact.h"
#include "proto/json/json.h"

static void check_redacted(const char *keys, const char *given, const char *wanted)
{
    struct buf packed, text;
    char why[200];
    redact_set_keys(keys);
    buf_init(&packed, 1000);
    buf_init(&text, 1000);
    assert_int_equal(json_to_msgpack(given, strlen(given), &packed, why, sizeof why), 0);
    assert_int_equal(redact_to_json(buf_slice(&packed), &text), 0);
    assert_int_equal(buf_append(&text, "", 1), 0);
    assert_string_equal((const char *)text.data, wanted);
    buf_fini(&packed);
    buf_fini(&text);
}

static void test_nothing_is_hidden(void **state)
{
    static const char job[] = "{\"args\":{\"token\":\"abc\"}}";
    (void)state;
    check_redacted(NULL, job, job);
    check_redacted("", job, job);
    check_redacted("toke,tokens,ken", job, job);
}

static void test_keys_of_users(void **state)
{
    (void)state;
    check_redacted(
        "password,token",
        "[{\"kind\":\"a\",\"args\":{\"to\":1,\"Token\":[1,2],\"in\":[{\"password\":null}]},"
        "\"result\":{\"token\":{\"token\":1}},\"checkpoint\":{\"password\":true}}]",
        "[{\"kind\":\"a\",\"args\":{\"to\":1,\"Token\":\"[hidden]\",\"in\":[{\"password\":"
        "\"[hidden]\"}]},\"result\":{\"token\":\"[hidden]\"},\"checkpoint\":{\"password\":"
        "\"[hidden]\"}}]");
}

/* Only keys within the user's values are hidden, so hiding "id" leaves the job's own ID visible. */
static void test_keys_of_muster(void **state)
{
    (void)state;
    check_redacted(
        "id,args,error", "{\"id\":\"x\",\"args\":{\"id\":5,\"args\":6},\"error\":{\"id\":7}}",
        "{\"id\":\"x\",\"args\":{\"id\":\"[hidden]\",\"args\":\"[hidden]\"},\"error\":{\"id\":7}}");
}

static void test_one_byte_each(void **state)
{
    (void)state;
    check_redacted(
        "a", "{\"args\":[{\"a\":1},{\"a\":1},{\"a\":1},{\"a\":1},{\"a\":1},{\"a\":1}]}",
        "{\"args\":[{\"a\":\"[hidden]\"},{\"a\":\"[hidden]\"},{\"a\":\"[hidden]\"},{\"a\":"
        "\"[hidden]\"},{\"a\":\"[hidden]\"},{\"a\":\"[hidden]\"}]}");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_nothing_is_hidden),
        cmocka_unit_test(test_keys_of_users),
        cmocka_unit_test(test_keys_of_muster),
        cmocka_unit_test(test_one_byte_each),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
