/* test_error_normalize.c: error messages of the same cause are normalized to the same text, and
 * those of different causes stay different. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "proto/base/text/error_normalize.h"

static void check_normalized(const char *message, const char *folded)
{
    char out[512];
    size_t len = error_normalize(slice_str(message), out).len;
    if (len != strlen(folded) || memcmp(out, folded, len) != 0)
        fail_msg("\"%s\" became \"%.*s\", not \"%s\"", message, (int)len, out, folded);
}

static void test_numbers_become_placeholders(void **state)
{
    (void)state;
    check_normalized("", "");
    check_normalized("7", "#");
    check_normalized("timeout after 30s", "timeout after #s");
    check_normalized("1,024.5 of 3 MB.", "# of # MB.");
    check_normalized("connect 10.0.0.1:5432: refused", "connect #: refused");
    check_normalized("14:06:32 worker-3 gave up", "# worker-# gave up");
    check_normalized("user_1234, order 17", "user_#, order #");
    check_normalized("-5", "-#");
}

static void test_ids_become_placeholders(void **state)
{
    (void)state;
    check_normalized("job 6h8jeybb000r0 is gone", "job # is gone");
    check_normalized("no row 550e8400-e29b-41d4-a716-446655440000", "no row #");
    check_normalized("commit 3f2504e0 (2026-12-23)", "commit # (#)");
    check_normalized("01ARZ3NDEKTSV4RRFFQ69G5FAV?", "#?");
    check_normalized("segfault at 0x7ffe12ab, 0xbeef", "segfault at #, #");
    check_normalized("0x", "#x");
    check_normalized("1-", "#-");
}

static void test_words_stay_except_for_their_digits(void **state)
{
    (void)state;
    check_normalized("connection refused: mail.example.org:25",
                     "connection refused: mail.example.org:#");
    check_normalized("sha256sum: not found", "sha#sum: not found");
    check_normalized("b2sum: not found", "b#sum: not found");
    check_normalized("effaced facade-faded", "effaced facade-faded");
    check_normalized("größe 3 überschritten", "größe # überschritten");
}

static void test_quoted_values_become_placeholders(void **state)
{
    (void)state;
    check_normalized("no user 'joe' in \"mail\"", "no user # in #");
    check_normalized("cannot stat ‘a/b.txt’: «x»", "cannot stat #: #");
    check_normalized("`vips' and `convert` are missing", "# and # are missing");
    check_normalized("it isn't joe's, it's ann's", "it isn't joe's, it's ann's");
    check_normalized("\"no such user\" came back", "\"no such user\" came back");
    check_normalized("''", "''");
    check_normalized("cut 'here", "cut 'here");
    check_normalized("{\"code\": \"not_found\", \"id\": 7}",
                     "{\"code\": \"not_found\", \"id\": #}");
    check_normalized("[\"a\"]", "[\"a\"]");
}

static void test_status_codes_are_kept(void **state)
{
    (void)state;
    check_normalized("CRM answered 401 for user 503", "CRM answered 401 for user #");
    check_normalized("Request failed with status code 429", "Request failed with status code 429");
    check_normalized("GET /users/404: 502 Bad Gateway", "GET # 502 Bad Gateway");
    check_normalized("HTTP/1.1 500 after 450 ms", "# 500 after # ms");
    check_normalized("550 no mailbox 17", "550 no mailbox #");
    check_normalized("refused (403)", "refused (403)");
    check_normalized("{\"status_code\": 404, \"id\": 404}", "{\"status_code\": 404, \"id\": #}");
    check_normalized("[Errno 111] SQLSTATE[42P01] ORA-00942",
                     "[Errno 111] SQLSTATE[42P01] ORA-00942");
    check_normalized("ERROR 1062: key 'a', code: 'ER_DUP'", "ERROR 1062: key #, code: 'ER_DUP'");
    check_normalized("error: 17 rows, got 4500, code 123456789", "error: # rows, got #, code #");
    check_normalized("with 450.5 MB, error 192.168.0.1", "with # MB, error #");
    check_normalized("code '", "code '");
}

static void test_addresses_become_placeholders(void **state)
{
    (void)state;
    check_normalized("550 <o'brien@example.com>: rejected", "550 # rejected");
    check_normalized("cannot read in/photo(1).jpg today", "cannot read # today");
    check_normalized("404/a.txt is missing", "# is missing");
    check_normalized("[Errno 2] No such file: 'a.txt'", "[Errno 2] No such file: #");
    check_normalized("{\"error\":\"gone\",\"path\":\"/a\"}", "{\"error\":\"gone\",\"path\":\"#\"}");
}

static void test_a_url_keeps_its_host(void **state)
{
    (void)state;
    check_normalized("url: https://example.com/lamp?to=a@b.org", "url: #example.com");
    check_normalized("url 'https://example.com/lamp'", "url #example.com");
    check_normalized("redis://ann:secret@db2.lan:6379/0 is down", "#db#.lan is down");
    check_normalized("http://10.0.0.1/a file:///a ://", "## # #");
}

static void test_a_path_after_a_program_may_contain_spaces(void **state)
{
    (void)state;
    check_normalized("cat: in/a.txt: Is a directory", "cat: #: Is a directory");
    check_normalized("cat: 'my in/photo (412).jpg': Is a directory", "cat: #: Is a directory");
    check_normalized("sh: vips: not found", "sh: vips: not found");
    check_normalized("cat: cannot open in/a", "cat: cannot open #");
    check_normalized("sync: GET /a returned 503: later", "sync: GET # returned 503: later");
    check_normalized("sync: HTTP 401 from /a: later", "sync: HTTP 401 from # later");
    check_normalized("sync: GET http://crm/a failed: later", "sync: GET #crm failed: later");
}

/* Both buffers have their exact size, so that the sanitizer sees any access beyond them. */
static void test_no_part_of_a_message_grows(void **state)
{
    (void)state;
    const char *all = "a: b/c 503: 'h://u@h1:8/' o'a@b code 'X' [Errno 2] “/” {\"://\"}";
    for (const char *begin = all; *begin; begin++) {
        for (size_t len = 1; len <= strlen(begin); len++) {
            char *part = malloc(len), *out = malloc(len);
            memcpy(part, begin, len);
            assert_true(error_normalize(slice_of(part, len), out).len <= len);
            free(part);
            free(out);
        }
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_numbers_become_placeholders),
        cmocka_unit_test(test_ids_become_placeholders),
        cmocka_unit_test(test_words_stay_except_for_their_digits),
        cmocka_unit_test(test_quoted_values_become_placeholders),
        cmocka_unit_test(test_status_codes_are_kept),
        cmocka_unit_test(test_addresses_become_placeholders),
        cmocka_unit_test(test_a_url_keeps_its_host),
        cmocka_unit_test(test_a_path_after_a_program_may_contain_spaces),
        cmocka_unit_test(test_no_part_of_a_message_grows),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
