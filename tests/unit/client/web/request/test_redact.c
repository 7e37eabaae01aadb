/* test_redact.c: which values of a job are hidden in answers, and which are not. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "client/web/request/redact.h"
#include "proto/json/json.h"
#include "proto/wire/wire.h"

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

#define CUT_NOTE "\n[cut: the output had 300000 bytes]"

/* Returns the string `text` as it is shown under `key` in one of muster's own maps. */
static const char *shown_text(const char *key, const char *text)
{
    static char shown[1000];
    struct buf packed, json;
    json_t *tree;
    redact_set_hidden_keys("token,cl\xc3\xa9");
    buf_init(&packed, sizeof shown);
    buf_init(&json, sizeof shown);
    wire_map(&packed, 1);
    wire_cstr(&packed, key);
    wire_cstr(&packed, text);
    assert_int_equal(redact_to_json(buf_slice(&packed), &json), 0);
    assert_int_equal(json_load(buf_slice(&json), 0, &tree), 0);
    (void)snprintf(shown, sizeof shown, "%s", json_text(tree, key));
    json_decref(tree);
    buf_fini(&packed);
    buf_fini(&json);
    return shown;
}

static void test_only_the_secrets_in_json_text_are_hidden(void **state)
{
    static const char *const cases[][2] = {
        {"{\"Token\":1,\"a\":2}", "{\"Token\":\"[hidden]\",\"a\":2}"},
        {"[{\"token\":[\"]\\\"\",{}]},3]", "[{\"token\":\"[hidden]\"},3]"},
        {"{\"a\":\"\\\\\",\"token\":\"\\\\\"}", "{\"a\":\"\\\\\",\"token\":\"[hidden]\"}"},
        {"{\"a\":\":\",\"token\":1}", "{\"a\":\":\",\"token\":\"[hidden]\"}"},
        {"{\"cl\\u00e9\" :\n 1\n}", "{\"cl\\u00e9\" :\n \"[hidden]\"\n}"},
        {"5\" disk {\"token\":1}", "5\" disk {\"token\":\"[hidden]\"}"},
        {"{\"$json\":\"{\\\"token\\\":1}\"}", "{\"$json\":\"[hidden]\"}"},
    };
    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        assert_string_equal(shown_text("text", cases[i][0]), cases[i][1]);
        assert_string_equal(shown_text("result", cases[i][0]), cases[i][0]); /* it is not cut */
    }
}

static void test_json_text_without_secrets_is_unchanged(void **state)
{
    static const char *const texts[] = {
        "",
        "\"\\",
        "[\"token\",\":\"]",
        "{\"\":1,\"a\\\"token\":1,\"token\\u0000\":1,\"\\ud83d\":1}",
        "{\"a\":\"token: {\\\"token\\\":1}\"}",
        "{\"$json\":\"[12345678901234567890123]\"}",
    };
    (void)state;
    for (size_t i = 0; i < sizeof texts / sizeof *texts; i++)
        assert_string_equal(shown_text("text", texts[i]), texts[i]);
}

/* Each X is part of a secret. */
static void test_a_result_may_be_cut_anywhere(void **state)
{
    static const char whole[] = "{\"a\":[{\"token\":\"X\\\",X\"}],\"token\":{\"X\":[\"}\",\"X\"]},"
                                "\"b\":{\"$json\":\"{\\\"token\\\":\\\"X\\\"}\"}}";
    char cut[sizeof whole + sizeof CUT_NOTE];
    (void)state;
    for (int len = 0; len < (int)sizeof whole; len++) {
        (void)snprintf(cut, sizeof cut, "%.*s" CUT_NOTE, len, whole);
        const char *shown = shown_text("result", cut);
        assert_null(strchr(shown, 'X'));
        assert_non_null(strstr(shown, CUT_NOTE));
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_nothing_is_hidden_without_a_matching_key),
        cmocka_unit_test(test_listed_keys_are_hidden_at_any_depth),
        cmocka_unit_test(test_the_jobs_own_fields_are_never_hidden),
        cmocka_unit_test(test_values_shorter_than_the_placeholder_are_hidden),
        cmocka_unit_test(test_only_the_secrets_in_json_text_are_hidden),
        cmocka_unit_test(test_json_text_without_secrets_is_unchanged),
        cmocka_unit_test(test_a_result_may_be_cut_anywhere),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
