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
    redact_set_hidden_keys(keys);
    buf_init(&packed, 1000);
    buf_init(&text, 1000);
    assert_int_equal(json_to_msgpack(given, strlen(given), &packed, why, sizeof why), 0);
    assert_int_equal(redact_to_json(buf_slice(&packed), &text), 0);
    assert_int_equal(buf_append(&text, "", 1), 0);
    assert_string_equal((const char *)text.data, wanted);
    buf_fini(&packed);
    buf_fini(&text);
}

static void test_nothing_is_hidden_without_a_matching_key(void **state)
{
    static const char job[] = "{\"args\":{\"token\":\"abc\"}}";
    (void)state;
    check_redacted(NULL, job, job);
    check_redacted("", job, job);
    check_redacted("toke,tokens,ken", job, job);
}

static void test_listed_keys_are_hidden_at_any_depth(void **state)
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
static void test_the_jobs_own_fields_are_never_hidden(void **state)
{
    (void)state;
    check_redacted(
        "id,args,error", "{\"id\":\"x\",\"args\":{\"id\":5,\"args\":6},\"error\":{\"id\":7}}",
        "{\"id\":\"x\",\"args\":{\"id\":\"[hidden]\",\"args\":\"[hidden]\"},\"error\":{\"id\":7}}");
}

static void test_values_shorter_than_the_placeholder_are_hidden(void **state)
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
        cmocka_unit_test(test_nothing_is_hidden_without_a_matching_key),
        cmocka_unit_test(test_listed_keys_are_hidden_at_any_depth),
        cmocka_unit_test(test_the_jobs_own_fields_are_never_hidden),
        cmocka_unit_test(test_values_shorter_than_the_placeholder_are_hidden),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
