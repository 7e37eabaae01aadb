/* Lines of a bulk file: cut out of it in bounded memory, and read as jobs. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include <cmocka.h>

#include "client/input/format_hints.h"
#include "client/input/idempotency_keys.h"
#include "client/input/lines.h"
#include "client/input/ndjson.h"

#define DEFAULT_KIND "by.default"

static struct ndjson_line line;
static char why[512];

static int setup(void **state)
{
    (void)state;
    ndjson_init(&line, 1 << 20);
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    ndjson_fini(&line);
    return 0;
}

#define VALUE(option) line.job.options.values[JOB_OPTION_##option]
#define OWN(option)   (line.job.options.own >> JOB_OPTION_##option & 1)

static int parse(const char *text, const char *kind)
{
    struct new_job defaults = {.kind = kind, .options = job_options_none};
    defaults.options.values[JOB_OPTION_queue] = (struct job_value){"q", 1};
    defaults.options.values[JOB_OPTION_delay].number = 7;
    return ndjson_parse(&line, text, strlen(text), &defaults, why, sizeof why);
}

/* What a line says of when it runs takes the place of all that the command line says of it. */
static void test_delay_and_at_go_together(void **state)
{
    (void)state;
    assert_int_equal(parse("{\"at\":\"2030-01-31T09:00:00Z\"}", "k"), 0);
    assert_int_equal(VALUE(delay).number, 0);
    struct new_job defaults = {.kind = "k", .options = job_options_none};
    defaults.options.values[JOB_OPTION_at].number = 5;
    const char *text = "{\"delay\":\"1s\",\"idempotency_key\":\"\"}";
    assert_int_equal(ndjson_parse(&line, text, strlen(text), &defaults, why, sizeof why), 0);
    assert_int_equal(VALUE(at).number, 0);
    assert_int_equal(VALUE(delay).number, 1000);
    assert_null(VALUE(idempotency_key).text); /* an empty one is none */
}

static void test_line_says_everything(void **state)
{
    (void)state;
    assert_int_equal(
        parse("{\"kind\":\"k\",\"args\":[1,2],\"queue\":\"other\",\"priority\":0,\"delay\":\"2s\","
              "\"at\":\"2030-01-31T09:00:00Z\",\"max_attempts\":3,\"backoff\":\"fixed:9s\","
              "\"run_timeout\":\"1m\",\"expires_in\":\"1h\",\"idempotency_key\":\"x\","
              "\"meta\":{\"trace\":1}}",
              NULL),
        0);
    assert_string_equal(line.job.kind, "k");
    assert_string_equal(VALUE(queue).text, "other");
    assert_int_equal(VALUE(priority).number, 0);
    assert_int_equal(VALUE(delay).number, 2000);
    assert_int_equal(VALUE(at).number, 1896080400000);
    assert_int_equal(VALUE(max_attempts).number, 3);
    assert_string_equal(VALUE(backoff).text, "fixed:9s");
    assert_int_equal(VALUE(run_timeout).number, 60000);
    assert_int_equal(VALUE(expires_in).number, 3600000);
    assert_string_equal(VALUE(idempotency_key).text, "x");
    assert_int_equal(VALUE(meta).number, 11);
    assert_memory_equal(VALUE(meta).text, "{\"trace\":1}", 11);
    assert_int_equal(line.job.args.len, 3);
    assert_memory_equal(line.job.args.data, "\x92\x01\x02", 3);
}

static void test_command_line_says_the_rest(void **state)
{
    (void)state;
    assert_int_equal(parse("{\"queue\":null,\"args\":null}", DEFAULT_KIND), 0);
    assert_string_equal(line.job.kind, DEFAULT_KIND);
    assert_string_equal(VALUE(queue).text, "q");
    assert_int_equal(VALUE(delay).number, 7);
    assert_int_equal(line.job.args.len, 1); /* nil is a value */
    assert_int_equal(parse("{}", DEFAULT_KIND), 0);
    assert_null(line.job.args.data); /* the library makes it {} */
}

/* "none" is, whatever default the broker keeps; null says nothing. */
static void test_own_values(void **state)
{
    (void)state;
    assert_int_equal(
        parse("{\"delay\":\"none\",\"max_attempts\":\"none\",\"backoff\":\"none\"}", "k"), 0);
    assert_int_equal(VALUE(delay).number, 0);
    assert_true(OWN(delay) && OWN(max_attempts) && OWN(backoff));
    assert_false(OWN(run_timeout));
    assert_int_equal(
        parse("{\"delay\":null,\"max_attempts\":null,\"priority\":5,\"meta\":\"none\"}", "k"), 0);
    assert_int_equal(VALUE(delay).number, 7);
    assert_true(OWN(priority) && !OWN(delay) && !OWN(max_attempts) && !OWN(meta));
    assert_string_equal(VALUE(meta).text, "none");
}

static void test_bad_lines(void **state)
{
    (void)state;
    static const struct {
        const char *text, *why;
    } rows[] = {
        {"nope", "column"},
        {"[1]", "not a JSON object"},
        {"{}", "missing \"kind\"; set it in this line or on the command line"},
        {"{\"kind\":\"k\"}\r{\"kind\":\"k\"}",
         "column 14: unexpected second object; put each job on its own line"},
        {"{\"kind\":\"a b\"}", "kind: \"a b\" is not a valid name"},
        {"{\"kind\":5}", "kind: must be a string"},
        {"{\u201ckind\u201d:5}",
         "column 2: U+201C (left double quotation mark) is not allowed here"},
        {"{\"kind\":\"k\",\"prioritiy\":3}", "did you mean \"priority\"?"},
        {"{\"kind\":\"k\",\"data\":{\"to\":1}}", "did you mean \"args\"?"},
        {"{\"kind\":\"k\",\"timeout\":\"5s\"}", "did you mean \"run_timeout\"?"},
        {"{\"kind\":\"k\",\"max_retries\":5}", "did you mean \"max_attempts\"?"},
        {"{\"name\":\"k\",\"args\":{}}", "unknown key \"name\"; did you mean \"kind\"?"},
        {"{\"kind\":\"k\",\"priority\":10}", "priority: \"10\" is not a number from 0 to 9"},
        {"{\"kind\":\"k\",\"priority\":\"high\"}", "priority: \"high\" is not a number"},
        {"{\"kind\":\"k\",\"delay\":5}", "delay: \"5\" is not a duration: it has no unit"},
        {"{\"kind\":\"k\",\"delay\":\"-5s\"}", "delay: \"-5s\" is not a duration"},
        {"{\"kind\":\"k\",\"delay\":\"5\"}",
         "delay: \"5\" is not a duration: it has no unit; write 5s"},
        {"{\"kind\":\"k\",\"delay\":\"99999d\"}",
         "delay: \"99999d\" is too long; the maximum is 3650d"},
        {"{\"kind\":\"k\",\"at\":\"tomorrow\"}", "at: \"tomorrow\" is not a time"},
        {"{\"kind\":\"k\",\"max_attempts\":0}", "max_attempts: \"0\" is not a number from 1"},
        {"{\"kind\":\"k\",\"backoff\":\"soon\"}", "backoff: unknown backoff type \"soon\""},
        {"{\"kind\":\"k\",\"backoff\":{\"type\":\"fixed\",\"delay\":1000}}",
         "backoff: expected a string, not an object: use \"fixed:30s\", or \"exponential:2s:1h\" "
         "for an initial and a maximum delay"},
        {"{\"kind\":\"k\",\"delay\":[5]}", "delay: \"[5]\" is not a duration"},
        {"{\"kind\":\"k\",\"priority\":1.5}", "priority: \"1.5\" is not a number from 0 to 9"},
        {"{\"kind\":\"k\",\"queue\":true}", "queue: must be a string"},
        {"{\"kind\":\"k\",\"backoff\":\"fixed:9s:5s\"}", "the maximum delay (5s) is shorter than"},
        {"{\"kind\":\"k\",\"run_timeout\":\"0s\"}", "run_timeout: must be greater than 0"},
        {"{\"kind\":\"k\",\"kind\":\"k\"}", "duplicate"},
        {"{\"kind\":\"k\",\"idempotency_key\":\"a\\u0000b\"}", "NUL"},
    };
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        why[0] = '\0';
        if (parse(rows[i].text, NULL) == 0 || !strstr(why, rows[i].why))
            fail_msg("%s: %s", rows[i].text, why);
    }
}

/* `curl -d` joins the lines of a file. */
static void test_lines_without_ends(void **state)
{
    (void)state;
    line.only = true;
    assert_int_equal(parse("{\"kind\":\"k\"}{\"kind\":\"k\"}", NULL), MUSTER_EINVAL);
    assert_non_null(strstr(why, "put each job on its own line (with curl, use --data-binary)"));
}

/* Rows of data, as they come out of other programs. */
static void test_plain_rows(void **state)
{
    (void)state;
    static const struct {
        const char *text, *why;
    } rows[] = {
        {"{\"id\":1,\"to\":\"ann\"}",
         "unknown key \"id\"; use `muster import`, or put the job's data under args: "
         "{\"args\":{\"id\":1,\"to\":\"ann\"}}"},
        {"{\"kind\":\"k\",\"queue\":\"q\",\"priority\":\"high\",\"to\":19.99}",
         "unknown key \"to\"; use `muster import`, or put the job's data under args: "
         "{\"kind\":\"k\",\"queue\":\"q\",\"args\":{\"priority\":\"high\",\"to\":19.99}}"},
        {"{\"args\":{},\"id\":1}", "unknown key \"id\""},
        {"{\"name\":\"Ann\"}",
         "unknown key \"name\"; use `muster import`, or put the job's data under args: "
         "{\"args\":{\"name\":\"Ann\"}}"},
        {"{\"dealy\":\"1s\"}", "unknown key \"dealy\"; did you mean \"delay\"?"},
        {"{\"priority\":10}", "priority: \"10\" is not a number from 0 to 9"},
    };
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        assert_int_equal(parse(rows[i].text, DEFAULT_KIND), MUSTER_EINVAL);
        assert_string_equal(why, rows[i].why);
    }
    char text[1000];
    (void)snprintf(text, sizeof text, "{\"text\":\"%0500d\"}", 0);
    assert_int_equal(parse(text, DEFAULT_KIND), MUSTER_EINVAL);
    assert_string_equal(why + strlen(why) - 4, "0...");
}

static void test_files_that_are_no_lines(void **state)
{
    (void)state;
    static const char *const rows[][2] = {
        {"[{\"kind\":\"a\"}]", "is a JSON array"},
        {"\n [\r\n  {", "is a JSON array"},
        {"[]\n", "is a JSON array"},
        {"{\r\n  \"kind\"", "has JSON objects that span several lines"},
        {"{\"kind\":\"a\"},\r\n\n{\"kind\":\"b\"}", "has a comma after each object"},
        {"{\"kind\":\"a\"},\n{\"kind\":\"b\"}\n{\"kind\":\"c\"}", ""},
        {"{\"args\":{\"a\":1},\n\"kind\":\"b\"}", ""},
        {"\"to\",name\nann,\"A, B\"\n", "is CSV or plain text"},
        {"name\nann\n\nbob\n", "is CSV or plain text"},
        {"jobs, of today\n{\"kind\":\"a\"}\n", ""},
        {"a,b", ""},
        {"[1]\n{}", ""},
        {"{\"kind\":", ""},
        {"", ""},
    };
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        const char *what = format_hint_detect(slice_str(rows[i][0]));
        assert_string_equal(what ? what : "", rows[i][1]);
    }
}

static void expect_key(struct idempotency_keys *keys, uint64_t number, const char *text,
                       const char *want)
{
    char key[KEY_MAX_BYTES + 1];
    assert_int_equal(idempotency_keys_make(keys, number, slice_str(text), key), 0);
    assert_string_equal(key, want);
}

/* They are kept by brokers, so they never change. */
static void test_keys_of_lines(void **state)
{
    (void)state;
    struct idempotency_keys keys;
    idempotency_keys_init(&keys, "import", false);
    expect_key(&keys, 7, "{}", "import/7");
    idempotency_keys_fini(&keys);
    idempotency_keys_init(&keys, "import", true);
    expect_key(&keys, 1, "{\"kind\":\"a\"}", "import/98322b0e6d31afce/1");
    expect_key(&keys, 2, "{\"kind\":\"b\"}", "import/b8c0b5ab10f0221f/1");
    expect_key(&keys, 9, "\t{\"kind\":\"a\"} \r", "import/98322b0e6d31afce/2");
    idempotency_keys_fini(&keys);
}

/* A file with this content, open for reading. */
static int file_of(const char *content, size_t len)
{
    char name[] = "/tmp/muster-lines-XXXXXX";
    int fd = mkstemp(name);
    assert_true(fd >= 0);
    assert_int_equal(unlink(name), 0);
    assert_int_equal(write(fd, content, len), len);
    assert_int_equal(lseek(fd, 0, SEEK_SET), 0);
    return fd;
}

static void test_lines(void **state)
{
    (void)state;
    static const char content[] = "one\n\nthree\r\nlast";
    int fd = file_of(content, sizeof content - 1);
    struct lines lines;
    struct slice text;
    lines_init(&lines, fd, 100);
    assert_int_equal(lines_next(&lines, &text), 0);
    assert_true(slice_is(text, "one"));
    assert_int_equal(lines_next(&lines, &text), 0);
    assert_int_equal(text.len, 0);
    assert_int_equal(lines_next(&lines, &text), 0);
    assert_true(slice_is(text, "three\r"));
    assert_int_equal(lines_next(&lines, &text), 0);
    assert_true(slice_is(text, "last"));
    assert_int_equal(lines.number, 4);
    assert_int_equal(lines.offset, sizeof content - 1);
    assert_int_equal(lines_next(&lines, &text), MUSTER_ENOTFOUND);
    lines_fini(&lines);
    close(fd);
}

static void test_blank_lines(void **state)
{
    (void)state;
    assert_true(ndjson_is_blank(slice_str("")));
    assert_true(ndjson_is_blank(slice_str(" \t\r")));
    assert_false(ndjson_is_blank(slice_str(" {")));
    assert_false(ndjson_is_blank(slice_of("\0\0", 2))); /* the end of a file, after a power cut */
}

static void test_byte_order_mark(void **state)
{
    (void)state;
    static const char content[] = "\xef\xbb\xbfone\ntwo";
    int fd = file_of(content, sizeof content - 1);
    struct lines lines;
    struct slice text;
    lines_init(&lines, fd, 100);
    assert_int_equal(lines_ahead(&lines, &text), 0);
    assert_true(slice_is(text, "one\ntwo"));
    assert_int_equal(lines_next(&lines, &text), 0);
    assert_true(slice_is(text, "one"));
    assert_int_equal(lines_next(&lines, &text), 0);
    assert_int_equal(lines.offset, sizeof content - 1);
    lines_fini(&lines);
    close(fd);
}

static void test_other_encodings(void **state)
{
    (void)state;
    static const char content[] = "\xff\xfe{\0}\0\n\0";
    int fd = file_of(content, sizeof content - 1);
    struct lines lines;
    struct slice text;
    lines_init(&lines, fd, 100);
    assert_int_equal(lines_next(&lines, &text), MUSTER_EINVAL);
    assert_non_null(strstr(lines.other, "UTF-16"));
    lines_fini(&lines);
    close(fd);
}

/* `{}` and the end of the line are less than what is looked at of a file. */
static void test_a_short_line_of_a_stream(void **state)
{
    (void)state;
    int ends[2];
    struct lines lines;
    struct slice text;
    assert_int_equal(pipe(ends), 0);
    assert_int_equal(write(ends[1], "{}\n", 3), 3);
    lines_init(&lines, ends[0], 100);
    assert_int_equal(lines_next(&lines, &text), 0);
    assert_true(slice_is(text, "{}"));
    lines_fini(&lines);
    close(ends[0]);
    close(ends[1]);
}

static void test_long_lines_are_passed_over(void **state)
{
    (void)state;
    size_t len = 300000;
    char *content = malloc(len);
    memset(content, 'x', len);
    memcpy(content, "a\n", 2);
    content[200000] = '\n';
    memcpy(content + len - 3, "\nb\n", 3);
    int fd = file_of(content, len);
    struct lines lines;
    struct slice text;
    lines_init(&lines, fd, 1000);
    assert_int_equal(lines_next(&lines, &text), 0);
    assert_int_equal(lines_next(&lines, &text), MUSTER_ETOOBIG);
    assert_int_equal(lines_next(&lines, &text), MUSTER_ETOOBIG);
    assert_int_equal(lines_next(&lines, &text), 0);
    assert_true(slice_is(text, "b"));
    assert_int_equal(lines.number, 4);
    assert_int_equal(lines.offset, len);
    assert_int_equal(lines_next(&lines, &text), MUSTER_ENOTFOUND);
    assert_true(lines.buf.cap < 4 * 65536 + 4096);
    lines_fini(&lines);
    close(fd);
    free(content);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
        TEST(test_line_says_everything),
        TEST(test_delay_and_at_go_together),
        TEST(test_command_line_says_the_rest),
        TEST(test_own_values),
        TEST(test_bad_lines),
        TEST(test_lines_without_ends),
        TEST(test_lines),
        TEST(test_long_lines_are_passed_over),
        TEST(test_blank_lines),
        TEST(test_byte_order_mark),
        TEST(test_other_encodings),
        TEST(test_a_short_line_of_a_stream),
        TEST(test_plain_rows),
        TEST(test_files_that_are_no_lines),
        TEST(test_keys_of_lines),
    };
    return cmocka_run_group_tests_name("ndjson", tests, NULL, NULL);
}
