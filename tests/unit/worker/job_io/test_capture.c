/* test_capture.c: how the reason for a failure is found in a command's error output, and how its
 * standard output becomes a result. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

#include "proto/base/text/clean.h"
#include "proto/json/json.h"
#include "worker/job_io/capture.h"

static void the_last_line_is_what_a_terminal_shows(void **state)
{
    static const char *const rows[][2] = {
        {"", ""},
        {"a reason\n", "a reason"},
        {"first\n  last  \n\n \t \r\n", "last"},
        {"no end", "no end"},
        {"dos\r\n", "dos"},
        {"\xEF\xBB\xBFmarked\r\n", "marked"},
        {"\r 10%|#   |\r 50%|##  |\r100%|####| done\n", "100%|####| done"},
        {"\r 10%\r 50%\r", "50%"},
        {"50% of it\rabc", "abc of it"},
        {"Working...\r\x1b[KError: no disk\n", "Error: no disk"},
        {"Working...\x1b[2K\x1b[1GError: no disk\n", "Error: no disk"},
        {"Working...\x1b[2K\rno\n", "no"},
        {"\x1b[1;31mError:\x1b[0m no disk\x1b[m\n", "Error: no disk"},
        {"no disk\n\x1b[0m\n\x1b(B\x1b[m\x1b[?25h", "no disk"},
        {"\x1b]0;title\x07no \x1b]8;;http://x\x1b\\disk\x1b]8;;\x1b\\\n", "no disk"},
        {"wrong\b\b\b\b\bright\n", "right"},
        {"|\b/\b-\b\\\b\n", "\\"},
        {"a\tb\x01\x7f\xff\n", "a b \xEF\xBF\xBD"},
        {"caf\xC3\xA9 \xE2\x96\x88\xE2\x96\x88\rCAF\n", "CAF\xC3\xA9 \xE2\x96\x88\xE2\x96\x88"},
        {"broken off \x1b[31", "broken off"},
    };
    struct capture c;
    char line[100];

    (void)state;
    capture_init(&c, 1000, true);
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        capture_reset(&c);
        capture_add(&c, rows[i][0], strlen(rows[i][0]));
        capture_reason(&c, line, sizeof line);
        if (strcmp(line, rows[i][1]) != 0)
            fail_msg("row %zu: \"%s\" instead of \"%s\"", i, line, rows[i][1]);
    }
    capture_fini(&c);
}

/* Error output as various runtimes print it, each with the line that says what went wrong. */
static const char *const reports[][2] = {
    {"starting\n/a.js:1\nconst o={}; o.x();\n              ^\n\nTypeError: o.x is not a "
     "function\n"
     "    at Object.<anonymous> (/a.js:1:15)\n    at node:internal/main:28:49\n\nNode.js "
     "v20.20.2\n",
     "TypeError: o.x is not a function"},
    {"node:internal/modules/cjs/loader:1210\n  throw err;\n  ^\n\n"
     "Error: Cannot find module './nope'\nRequire stack:\n- /c.js\n    at "
     "node:internal:1207:15 {\n"
     "  code: 'MODULE_NOT_FOUND',\n  requireStack: [ '/c.js' ]\n}\n\nNode.js v20.20.2\n",
     "Error: Cannot find module './nope'"},
    {"/b.js:9\n  throw e;\n  ^\n\nSyntaxError: /a.jsx: Unexpected token (2:4)\n\n"
     "  1 | f(\n> 2 |   )(\n    |   ^\n  3 | g()\n    at parse (/b.js:1:15)\n\nNode.js v20.20.2\n",
     "SyntaxError: /a.jsx: Unexpected token (2:4)"},
    {"e 1\nError: cut off\n    at f (/a.js:1:15)\n\nNode.js v20.20.2\n", "Error: cut off"},
    {"Error: connect ECONNREFUSED\n    at TCP (node:net:16) {\n  errno: -111\n}\n",
     "Error: connect ECONNREFUSED"},
    {"Error: logged\r\n    at f (/a.js:1:15)\r\n", "Error: logged"},
    {"error: Uncaught (in promise) TypeError: o.x is not a function\nconst o={}; o.x();\n"
     "              ^\n    at file:///a.js:1:15\n",
     "error: Uncaught (in promise) TypeError: o.x is not a function"},
    {"1 | const o={}; o.x();\n                ^\nTypeError: o.x is not a function.\n"
     "      at /a.js:1:15\n\nBun v1.1.0 (Linux x64)\n",
     "TypeError: o.x is not a function."},
    {"error: Cannot find module \"./nope\" from \"/c.js\"\n\nBun v1.1.0 (Linux x64)\n",
     "error: Cannot find module \"./nope\" from \"/c.js\""},
    {"Traceback (most recent call last):\n  File \"a.py\", line 2, in <module>\n    f()\n"
     "ValueError: bad\n",
     "ValueError: bad"},
    {"a.rb:1:in `f': no disk (RuntimeError)\n\tfrom a.rb:2:in `<main>'\n",
     "a.rb:1:in `f': no disk (RuntimeError)"},
    {"b.rb:1:in `<main>': undefined method `foo' for nil:NilClass (NoMethodError)\n\nnil.foo\n"
     "   ^^^^\n",
     "b.rb:1:in `<main>': undefined method `foo' for nil:NilClass (NoMethodError)"},
    {"c.rb:1:in `<main>': undefined method `frist' for [] (NoMethodError)\n"
     "Did you mean?  first\n\tfrom c.rb:2:in `<main>'\n",
     "c.rb:1:in `<main>': undefined method `frist' for [] (NoMethodError)"},
    {"d.rb:1:in `<main>': undefined method `frist' for [] (NoMethodError)\n\n[].frist\n  ^^^^^^\n"
     "Did you mean?  first\n",
     "d.rb:1:in `<main>': undefined method `frist' for [] (NoMethodError)"},
    {"PHP Fatal error:  Uncaught Exception: no disk in /a.php:1\nStack trace:\n#0 /a.php(1): "
     "f()\n"
     "#1 {main}\n  thrown in /a.php on line 1\n",
     "PHP Fatal error:  Uncaught Exception: no disk in /a.php:1"},
    {"Exception in thread \"main\" java.lang.IllegalStateException: no disk\n\tat "
     "A.f(A.java:1)\n"
     "Caused by: java.io.IOException: inner\n\tat A.f(A.java:1)\n\t... 1 more\n",
     "Caused by: java.io.IOException: inner"},
    {"Unhandled exception. System.Exception: no disk\n   at Program.Main() in /a.cs:line 3\n",
     "Unhandled exception. System.Exception: no disk"},
    {"Unhandled exception. System.Exception: no disk\n   at A.F() in /a.cs:line 3\n"
     "--- End of stack trace from previous location ---\n   at A.Main() in /a.cs:line 9\n",
     "Unhandled exception. System.Exception: no disk"},
    {"panic: no disk\n\ngoroutine 1 [running]:\nmain.main()\n\t/a.go:4 +0x25\n", "panic: no disk"},
    {"fatal error: all goroutines are asleep - deadlock!\n\ngoroutine 1 [chan receive]:\n"
     "main.main()\n\t/a.go:4 +0x25\n",
     "fatal error: all goroutines are asleep - deadlock!"},
    {"\nthread 'main' (9) panicked at a.rs:1:71:\nindex out of bounds\nnote: run with "
     "`RUST_BACKTRACE=1` environment variable to display a backtrace\n",
     "index out of bounds"},
    {"thread 'main' panicked at 'no disk', a.rs:1:71\nnote: run with `RUST_BACKTRACE=1` "
     "environment variable to display a backtrace\n",
     "thread 'main' panicked at 'no disk', a.rs:1:71"},
    {"Can't locate Nope.pm in @INC at b.pl line 1.\nBEGIN failed--compilation aborted at b.pl "
     "line 1.\n",
     "Can't locate Nope.pm in @INC at b.pl line 1."},
    {"no disk at c.pl line 1.\n\tmain::f(1) called at c.pl line 1\n", "no disk at c.pl line 1."},
    {"sh: 1: nocmd: not found\n", "sh: 1: nocmd: not found"},
    /* a program's own last line, and traces without their beginning */
    {"failed:\n    no disk\n", "no disk"},
    {"{\n  \"error\": 1\n}\n", "}"},
    {"Error: handled\n    at f (/a.js:1:15)\ngoing on\n{\n  \"error\": 1\n}\n", "}"},
    {"going on\n\x1b[31m\n    at f (/a.js:1:15)\n    at g (/a.js:2:9)\n", "at g (/a.js:2:9)"},
    {"Node.js v20.20.2\n", "Node.js v20.20.2"},
    {"    at f (/a.js:1:15)\n", "at f (/a.js:1:15)"},
};

static void the_reason_is_found_above_a_stack_trace(void **state)
{
    struct capture c;
    char line[200];

    (void)state;
    capture_init(&c, 1000, true);
    for (size_t i = 0; i < sizeof reports / sizeof *reports; i++) {
        capture_reset(&c);
        capture_add(&c, reports[i][0], strlen(reports[i][0]));
        capture_reason(&c, line, sizeof line);
        if (strcmp(line, reports[i][1]) != 0)
            fail_msg("row %zu: \"%s\" instead of \"%s\"", i, line, reports[i][1]);
    }
    capture_fini(&c);
}

/* muster's own remarks are lines of their own in the log. A remark is not repeated while the log
 * still has it. */
static void remarks_are_not_the_commands_last_line(void **state)
{
    static const char first[] = "muster: first\n", second[] = "muster: second\n";
    static const char all[] = "its own\nmuster: first\nmuster: second\n";
    struct capture c;
    char line[100];

    (void)state;
    capture_init(&c, 40, true);
    capture_add(&c, "its own", 7);
    for (int i = 0; i < 2; i++) {
        capture_remark(&c, 0, slice_str(first));
        capture_remark(&c, 1, slice_str(second));
    }
    assert_true(slice_is(capture_kept_output(&c), all));
    capture_reason(&c, line, sizeof line);
    assert_string_equal(line, "its own");
    capture_add(&c, "muster: by itself\n", 18);
    capture_reason(&c, line, sizeof line);
    assert_string_equal(line, "muster: by itself");
    capture_remark(&c, 0, slice_str(first)); /* the start of the first line has been dropped */
    assert_int_equal(c.total, strlen(all) + 18 + strlen(first));
    capture_reason(&c, line, sizeof line);
    assert_string_equal(line, "muster: by itself");
    capture_fini(&c);
}

/* The inputs are a progress bar with thousands of updates and no newline, and a line that is longer
 * than any message. */
static void long_lines_are_bounded(void **state)
{
    struct capture c;
    char line[20];

    (void)state;
    capture_init(&c, 1000, true);
    for (int i = 0; i < 5000; i++)
        capture_add(&c, "\r working", 9);
    capture_reason(&c, line, sizeof line);
    assert_string_equal(line, "working");
    capture_reset(&c);
    for (int i = 0; i < 5000; i++)
        capture_add(&c, "x", 1);
    capture_reason(&c, line, sizeof line);
    assert_string_equal(line, "xxxxxxxxxxxxxxxxxxx");
    capture_fini(&c);
}

/* In a message that a handler sets itself, several lines become one, and colours are removed. */
static void messages_lose_line_ends_and_escape_codes(void **state)
{
    static const char *const rows[][2] = {
        {" two\r\nlines\t ", "two  lines"}, {"\x1b[31m red \x1b[0m", "red"}, {"\x1b", ""},
        {"a\xFFz", "a\xEF\xBF\xBDz"},       {"a\xC2\x9Bz\xC2\x85", "a z"},
    };
    char line[12];

    (void)state;
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        assert_int_equal(clean_line(slice_str(rows[i][0]), line, sizeof line), strlen(rows[i][1]));
        assert_string_equal(line, rows[i][1]);
    }
    clean_line(slice_str("0123456789\xC3\xA9"), line, sizeof line); /* no half characters */
    assert_string_equal(line, "0123456789");
}

/* ---- results ---- */

/* Checks the result that the output gives, as JSON, and that the remark for the log contains
 * `words`. */
static void expect_result(struct capture *c, struct slice output, const char *json,
                          const char *words)
{
    struct buf result, text;
    char why[256];

    capture_reset(c);
    capture_add(c, output.data, output.len);
    buf_init(&result, 4096);
    buf_init(&text, 4096);
    assert_int_equal(capture_result(c, 1000, &result, why, sizeof why), 0);
    if (result.len)
        assert_int_equal(msgpack_to_json(buf_slice(&result), &text), 0);
    if (!slice_is(buf_slice(&text), json))
        fail_msg("%.*s instead of %s", SLICE_FMT(buf_slice(&text)), json);
    if (*words ? !strstr(why, words) : *why)
        fail_msg("%s: the log says \"%s\" instead of \"%s\"", json, why, words);
    buf_fini(&result);
    buf_fini(&text);
}

#define MARK "\xEF\xBB\xBF" /* a byte-order mark */

/* Results as they are written by shells, Windows programs, and languages whose JSON is not
 * standard. */
static void output_in_common_dialects_becomes_a_result(void **state)
{
    static const char *const rows[][3] = {
        {"hello\n", "\"hello\"", ""},
        {"hello\r\n", "\"hello\"", ""},
        {"a\r\nb\r\n\r\n", "\"a\\r\\nb\"", ""},
        {" a \n", "\" a \"", ""},
        {"\r\n", "", ""},
        {"{\"a\": 1}\r\n", "{\"a\":1}", ""},
        {MARK "{\"a\": 1}\r\n", "{\"a\":1}", ""},
        {MARK "hello\n", "\"hello\"", ""},
        {MARK, "", ""},
        {"{\"mean\": NaN}", "{\"mean\":\"NaN\"}", "NaN"},
        {"{'a': 1}", "\"{'a': 1}\"", "as text because it is not valid JSON: line 1, column 2"},
        {"[1, 2,]", "\"[1, 2,]\"", "not valid JSON"},
        {"[1, 2", "\"[1, 2\"", "not valid JSON"},
        {"[1]\n[2]\n", "\"[1]\\n[2]\"", "not valid JSON: line 2"},
        {"[INFO] done", "\"[INFO] done\"", ""},
        {"{greeting}, Ada", "\"{greeting}, Ada\"", ""},
        {"J\303\266rg\n", "\"J\303\266rg\"", ""},
        {"J\366rg\n", "\"J\xEF\xBF\xBDrg\"", "U+FFFD; to convert text from a Windows code page"},
    };
    struct capture c;

    (void)state;
    capture_init(&c, 100, false);
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++)
        expect_result(&c, slice_str(rows[i][0]), rows[i][1], rows[i][2]);
    expect_result(&c, slice_of("\xFF\xFEh\0i\0", 6),
                  "\"\xEF\xBF\xBD\xEF\xBF\xBDh\xEF\xBF\xBDi\xEF\xBF\xBD\"", "the output is UTF-16");
    capture_fini(&c);
}

static void json_that_is_too_long_is_reported(void **state)
{
    struct capture c;

    (void)state;
    capture_init(&c, 8, false);
    expect_result(&c, slice_str("[1,2,3,4,5]"), "\"[1,2,3,4\\n[cut: the output had 11 bytes]\"",
                  "(11 bytes) exceeds the maximum result size");
    expect_result(&c, slice_str("plain words"), "\"plain wo\\n[cut: the output had 11 bytes]\"",
                  "");
    capture_fini(&c);
}

/* A decimal number takes nine bytes in msgpack. Without the mark, `hide` would skip the text. */
static void json_that_fits_only_as_text_gets_the_mark(void **state)
{
    static const char end[] = "0.5]\n[cut: the output had 805 bytes]";
    struct capture c;
    struct buf result;
    char why[256];

    (void)state;
    capture_init(&c, 1000, false);
    capture_add(&c, "[", 1);
    for (int i = 0; i < 200; i++)
        capture_add(&c, "0.1,", 4);
    capture_add(&c, "0.5]", 4);
    buf_init(&result, 4096);
    assert_int_equal(capture_result(&c, 1000, &result, why, sizeof why), 0);
    assert_memory_equal(result.data + result.len - strlen(end), end, strlen(end));
    buf_fini(&result);
    capture_fini(&c);
}

static void memory_grows_with_the_output(void **state)
{
    struct capture c;

    (void)state;
    capture_init(&c, 64u << 20, false);
    assert_int_equal(c.bytes.cap, 0);
    capture_add(&c, "ok", 2);
    assert_in_range(c.bytes.cap, 2, 1024);
    capture_fini(&c);
}

/* Each byte that is not UTF-8 becomes three bytes, so a text that fitted as written may no longer
 * fit. */
static void a_text_that_grows_is_cut_with_a_mark(void **state)
{
    static const char end[] = "[cut: the output had 500 bytes]";
    uint8_t bytes[500];
    struct capture c;
    struct buf result;
    char why[256];

    (void)state;
    memset(bytes, 0xFF, sizeof bytes);
    capture_init(&c, 1000, false);
    capture_add(&c, bytes, sizeof bytes);
    buf_init(&result, 4096);
    assert_int_equal(capture_result(&c, 1000, &result, why, sizeof why), 0);
    assert_in_range(result.len, 900, 1000);
    assert_memory_equal(result.data + result.len - strlen(end), end, strlen(end));
    buf_fini(&result);
    capture_fini(&c);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_last_line_is_what_a_terminal_shows),
        cmocka_unit_test(the_reason_is_found_above_a_stack_trace),
        cmocka_unit_test(remarks_are_not_the_commands_last_line),
        cmocka_unit_test(long_lines_are_bounded),
        cmocka_unit_test(json_that_fits_only_as_text_gets_the_mark),
        cmocka_unit_test(memory_grows_with_the_output),
        cmocka_unit_test(messages_lose_line_ends_and_escape_codes),
        cmocka_unit_test(output_in_common_dialects_becomes_a_result),
        cmocka_unit_test(json_that_is_too_long_is_reported),
        cmocka_unit_test(a_text_that_grows_is_cut_with_a_mark),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
