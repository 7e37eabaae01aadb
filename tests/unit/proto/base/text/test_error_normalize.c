/* Messages of one fault meet, those of two do not. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "proto/base/text/error_normalize.h"

static void check(const char *message, const char *folded)
{
    char out[512];
    size_t len = error_normalize(slice_str(message), out);
    if (len != strlen(folded) || memcmp(out, folded, len) != 0)
        fail_msg("\"%s\" became \"%.*s\", not \"%s\"", message, (int)len, out, folded);
}

static void test_numbers(void **state)
{
    (void)state;
    check("", "");
    check("7", "#");
    check("timeout after 30s", "timeout after #s");
    check("1,024.5 of 3 MB.", "# of # MB.");
    check("connect 10.0.0.1:5432: refused", "connect #: refused");
    check("14:06:32 worker-3 gave up", "# worker-# gave up");
    check("user_1234, order 17", "user_#, order #");
    check("-5", "-#");
}

static void test_ids(void **state)
{
    (void)state;
    check("job 6h8jeybb000r0 is gone", "job # is gone");
    check("no row 550e8400-e29b-41d4-a716-446655440000", "no row #");
    check("commit 3f2504e0 (2026-12-23)", "commit # (#)");
    check("01ARZ3NDEKTSV4RRFFQ69G5FAV?", "#?");
    check("segfault at 0x7ffe12ab, 0xbeef", "segfault at #, #");
    check("0x", "#x");
    check("1-", "#-");
}

static void test_words(void **state)
{
    (void)state;
    check("connection refused: mail.example.org:25", "connection refused: mail.example.org:#");
    check("sha256sum: not found", "sha#sum: not found");
    check("b2sum: not found", "b#sum: not found");
    check("effaced facade-faded", "effaced facade-faded");
    check("größe 3 überschritten", "größe # überschritten");
}

static void test_quoted(void **state)
{
    (void)state;
    check("no user 'joe' in \"mail\"", "no user # in #");
    check("cannot stat ‘a/b.txt’: «x»", "cannot stat #: #");
    check("`vips' and `convert` are missing", "# and # are missing");
    check("it isn't joe's, it's ann's", "it isn't joe's, it's ann's");
    check("\"no such user\" came back", "\"no such user\" came back");
    check("''", "''");
    check("cut 'here", "cut 'here");
    check("{\"code\": \"not_found\", \"id\": 7}", "{\"code\": \"not_found\", \"id\": #}");
    check("[\"a\"]", "[\"a\"]");
}

static void test_codes(void **state)
{
    (void)state;
    check("CRM answered 401 for user 503", "CRM answered 401 for user #");
    check("Request failed with status code 429", "Request failed with status code 429");
    check("GET /users/404: 502 Bad Gateway", "GET /users/#: 502 Bad Gateway");
    check("HTTP/1.1 500 after 450 ms", "HTTP/# 500 after # ms");
    check("550 no mailbox 17", "550 no mailbox #");
    check("refused (403)", "refused (403)");
    check("{\"status_code\": 404, \"id\": 404}", "{\"status_code\": 404, \"id\": #}");
    check("[Errno 111] SQLSTATE[42P01] ORA-00942", "[Errno 111] SQLSTATE[42P01] ORA-00942");
    check("ERROR 1062: key 'a', code: 'ER_DUP'", "ERROR 1062: key #, code: 'ER_DUP'");
    check("error: 17 rows, got 4500, code 123456789", "error: # rows, got #, code #");
    check("with 450.5 MB, error 192.168.0.1", "with # MB, error #");
    check("code '", "code '");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_numbers), cmocka_unit_test(test_ids),   cmocka_unit_test(test_words),
        cmocka_unit_test(test_quoted),  cmocka_unit_test(test_codes),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
