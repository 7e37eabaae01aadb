/* test_json.c: JSON to msgpack and back, by the rules for exec handlers. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <jansson.h>
#include <stdlib.h>
#include <unistd.h>

#include "proto/json/json.h"
#include "proto/wire/wire.h"
#include "tests/lib/sweep.h"

#define BYTES(text) slice_of(text, sizeof(text) - 1)

static void round_trip(const char *text, const char *want)
{
    char why[200] = "";
    struct buf packed, back;
    buf_init(&packed, 1 << 20);
    buf_init(&back, 1 << 20);
    if (json_to_msgpack(text, strlen(text), &packed, why, sizeof(why)))
        fail_msg("%s: %s", text, why);
    assert_int_equal(wire_value_check(buf_slice(&packed)), 0);
    assert_int_equal(msgpack_to_json(buf_slice(&packed), &back), 0);
    assert_int_equal(buf_append(&back, "", 1), 0);
    assert_string_equal((char *)back.data, want);
    buf_fini(&packed);
    buf_fini(&back);
}

static void test_round_trips(void **state)
{
    (void)state;
    static const char *const same[] = {
        "null",
        "true",
        "false",
        "0",
        "-1",
        "9223372036854775807",
        "-9223372036854775808",
        "\"\"",
        "[]",
        "{}",
        "1.5",
        "-0.1",
        "1.0",
        "1e+300",
        "[1,[2,[3]],{\"a\":null}]",
        "{\"z\":1,\"a\":2,\"caf\xc3\xa9\":\"\xf0\x9f\x98\x80\"}",
        "\"\\\"\\\\\\b\\f\\n\\r\\t\\u0001\"",
        "\"a\\u0000b\"",
        "18446744073709551615",
        "9223372036854775808",
        "0.30000000000000004",
        "[18446744073709551615,{\"k\":9223372036854775808},\"18446744073709551615\"]",
        "4.94065645841247e-324",
        "1.7976931348623157e+308",
        "-0.0"};
    for (size_t i = 0; i < sizeof(same) / sizeof(same[0]); i++)
        round_trip(same[i], same[i]);
    round_trip(" [ 1 , 2 ] ", "[1,2]");
    round_trip("\"\\u00e9\\ud83d\\ude00\\/\"", "\"\xc3\xa9\xf0\x9f\x98\x80/\"");
    round_trip("1E2", "100.0");
}

static void refused(const char *text, size_t len, const char *reason)
{
    char why[200] = "";
    struct buf out;
    buf_init(&out, 1 << 20);
    assert_int_equal(buf_append(&out, "x", 1), 0);
    assert_int_equal(json_to_msgpack(text, len, &out, why, sizeof(why)), MUSTER_EINVAL);
    if (!strstr(why, reason))
        fail_msg("%s: %s", text, why);
    assert_int_equal(out.len, 1);
    buf_fini(&out);
}

static void test_refuses(void **state)
{
    (void)state;
    static const struct {
        const char *text, *reason;
    } rows[] = {
        {"", "line 1, column 1: expected a value, found the end of the text"},
        {"[1,", "line 1, column 4: expected a value, found the end of the text"},
        {"[1 2]", "column 4: expected ',' or ']', found '2'"},
        {"{\"a\":1 \"b\":2}", "column 8: expected ',' or '}', found \"b\""},
        {"{\"token\" \"a-secret-that-is-rather-long\"}", "found \"a-sec..."},
        {"{\"a\":1,}", "column 8: expected a key in double quotes, found '}'"},
        {"{\"a\":1,\n \"\\u0061\":2}", "line 2, column 2: duplicate key \"\\u0061\""},
        {"{\"a\\u0000\":1}", "column 2: the key \"a\\u0000\" contains \\u0000"},
        {"[18446744073709551616]", "column 2: '18446744073709551616' overflows a 64-bit integer"},
        {"[-9223372036854775809]", "column 2: '-9223372036854775809' overflows a 64-bit integer"},
        {"1e999", "column 1: '1e999' overflows a 64-bit float"},
        {"[1.]", "column 2: '1.' is not a valid number"},
        {"NaN", "column 1: expected a value, found 'NaN'"},
        {"[1] 2", "column 5: expected nothing after the value, found '2'"},
        {"{18446744073709551615:1}", "column 2: expected a key in double quotes"},
        {"[18446744073709551615,", "line 1, column 23"},
        {"018446744073709551615", "column 1: '018446...' is not a valid number"},
        {"'a'", "column 1: expected a value, found \"'\""},
        {"\"\xff\"", "column 2: byte 0xff is not UTF-8"},
        {"\"\\ud800\"", "column 2: '\\ud800' is only half of a character"},
        {"\"C:\\data\"", "column 4: invalid escape in '\\data'; write a backslash as \\\\"},
        {"\"\u00e9", "column 3: expected a closing quote, found the end of the text"},
        {"\"a\nb\"", "line 1, column 3: line break in a string"},
        {"\"a\tb\"",
         "column 3: unexpected control character; inside a string, write it as \\u0009"},
        {"1 \"\u20ac\u20ac\u20ac\u20ac\u20ac\u20ac\u20ac\u20ac\u20ac\"", "\u20ac..."},
        {"{\u201ca\u201d:1}", "line 1, column 2: U+201C (left double quotation mark) is not"},
        {"{\"\u201c\u00e9\":\n \u20131}", "line 2, column 2: U+2013 (en dash) is not allowed"},
        {"{\"a\":\u00a01}", "column 6: U+00A0 (no-break space) is not allowed here; write a space"},
        {"{\"\u201c\" 1, \u2013}", "column 6: expected ':' after the key, found '1'"}};
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++)
        refused(rows[i].text, strlen(rows[i].text), rows[i].reason);
    refused("1\0", 2, "NUL");
    refused("1\0 2", 4, "NUL");
}

/* As Windows and spreadsheets save it. */
static void test_encodings(void **state)
{
    (void)state;
    round_trip("\xef\xbb\xbf{\"name\":\"J\xc3\xb6rg\"}", "{\"name\":\"J\xc3\xb6rg\"}");
    round_trip("\xef\xbb\xbf\r\n[18446744073709551615]\r\n", "[18446744073709551615]");
    static const char utf16[] = "\xff\xfe{\0}\0", bare[] = "{\0}\0", packed[] = "\x1f\x8b\x08\0";
    refused(utf16, sizeof utf16 - 1, "it is UTF-16; save it as UTF-8");
    refused(bare, sizeof bare - 1, "it is UTF-16; save it as UTF-8");
    refused(packed, sizeof packed - 1, "it is compressed with gzip; decompress it first");
    static const char latin[] = "{\n  \"\xc3\xa9t\xc3\xa9\": \"J\xf6rg\"}";
    refused(latin, sizeof latin - 1, "line 2, column 12: byte 0xf6 is not UTF-8");
}

/* Never more than what it makes. */
static void test_least(void **state)
{
    (void)state;
    static const char *const texts[] = {"{}",
                                        "[1, 2]",
                                        "\"\\u0000\\u0000\\u0000\\u0000\"",
                                        "[false,false,false,false,false,false]",
                                        "{\"a b\": \"c   d\"}",
                                        "[\n    1,\n    2\n]"};
    for (size_t i = 0; i < sizeof texts / sizeof texts[0]; i++) {
        struct buf packed;
        char why[200];
        buf_init(&packed, 1 << 20);
        assert_int_equal(json_to_msgpack(texts[i], strlen(texts[i]), &packed, why, sizeof why), 0);
        assert_true(json_least(slice_str(texts[i])) <= packed.len);
        buf_fini(&packed);
    }
    assert_int_equal(json_least(slice_str("\"12345 \"   \n ,,,,")), 2);
    assert_int_equal(json_least(slice_str("\"no end")), 1);
}

static void near(const char *text, const char *want, const char *reason)
{
    char why[200] = "";
    struct buf packed, back;
    buf_init(&packed, 1 << 20);
    buf_init(&back, 1 << 20);
    if (json_to_msgpack_near(text, strlen(text), &packed, why, sizeof(why)))
        fail_msg("%s: %s", text, why);
    if (*reason ? !strstr(why, reason) : *why)
        fail_msg("%s: \"%s\"", text, why);
    assert_int_equal(wire_value_check(buf_slice(&packed)), 0);
    assert_int_equal(msgpack_to_json(buf_slice(&packed), &back), 0);
    assert_int_equal(buf_append(&back, "", 1), 0);
    assert_string_equal((char *)back.data, want);
    buf_fini(&packed);
    buf_fini(&back);
}

/* What is refused of a request is kept of a result, and the reason is told. */
static void test_near(void **state)
{
    (void)state;
    static const char *const rows[][3] = {
        {"[1,18446744073709551615]", "[1,18446744073709551615]", ""},
        {"\"\\udcff\"", "\"\xef\xbf\xbd\"", "line 1"},
        {"\"\\ud83d\\ude00 \\ud83d \\ud83d\"", "\"\xf0\x9f\x98\x80 \xef\xbf\xbd \xef\xbf\xbd\"",
         "line 1"},
        {"\"\\\\udcff \\udcff\\\"\"", "\"\\\\udcff \xef\xbf\xbd\\\"\"", "line 1"},
        {"\"a\xff\"", "\"a\xef\xbf\xbd\"", "byte 0xff is not UTF-8"},
        {"{\"a\\u0000b\" : \"c\\u0000d\"}", "{\"a\xef\xbf\xbd\x62\":\"c\\u0000d\"}", "key"},
        {"{\"a\":1,\"b\":2,\"a\":3}", "{\"a\":3,\"b\":2}", "duplicate"},
        {"{\"a\":1,\"b\":18446744073709551615,\"a\":18446744073709551614}",
         "{\"a\":18446744073709551614,\"b\":18446744073709551615}", "duplicate"},
        {"{\"a\":18446744073709551615,\"a\":[9223372036854775808]}",
         "{\"a\":[9223372036854775808]}", "duplicate"},
        {"[18446744073709551616,18446744073709551615,-9223372036854775809,-1]",
         "[\"18446744073709551616\",18446744073709551615,\"-9223372036854775809\",-1]",
         "overflows"},
        {"{\"x\":1e999,\"y\":1e9}", "{\"x\":\"1e999\",\"y\":1000000000.0}", "overflow"},
        {"[NaN,Infinity,-Infinity,null]", "[\"NaN\",\"Infinity\",\"-Infinity\",null]", "NaN"},
        {"\"a\tb\"", "\"a\\tb\"", "line 1"},
    };
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++)
        near(rows[i][0], rows[i][1], rows[i][2]);
}

/* The 33rd array or object becomes text, however deep it goes on. */
static void test_near_is_deep(void **state)
{
    (void)state;
    enum { DEEP = 100000 };
    char *text = malloc(2 * DEEP + 8), why[200];
    struct buf out;
    assert_non_null(text);
    buf_init(&out, 1 << 20);
    memset(text, '[', DEEP);
    memcpy(text + DEEP, "\"]\n\"", 5);
    memset(text + DEEP + 5, ']', DEEP);
    assert_int_equal(json_to_msgpack_near(text, 2 * DEEP + 5, &out, why, sizeof(why)), 0);
    assert_int_equal(wire_value_check(buf_slice(&out)), 0);
    struct wire_reader r = {buf_slice(&out)};
    struct wire_token token;
    for (int i = 0; i < 32; i++) {
        assert_int_equal(wire_read(&r, &token), 0);
        assert_int_equal(token.kind, WIRE_ARRAY);
    }
    assert_int_equal(wire_read(&r, &token), 0);
    assert_int_equal(token.kind, WIRE_STR);
    assert_int_equal(token.bytes.len, 2 * (DEEP - 32) + 5);
    buf_fini(&out);
    free(text);
}

/* Mending makes no JSON of what is none. */
static void test_near_refuses(void **state)
{
    (void)state;
    static const char *const rows[] = {"",        "[1,",       "{\"a\"}",   "text",     "[1] 2",
                                       "[1-2]",   "[a]",       "\"a\nb\"",  "\"a",      "12abc",
                                       "'NaN'",   "{NaN}",     "\"\\ud8\"", "\"",       "]",
                                       "\"a\" b", "[Infinit]", "\"\\",      "\"\\ud800"};
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        char why[200] = "";
        struct buf out;
        buf_init(&out, 1 << 20);
        if (json_to_msgpack_near(rows[i], strlen(rows[i]), &out, why, sizeof(why)) != MUSTER_EINVAL)
            fail_msg("taken: %s", rows[i]);
        assert_true(*why);
        assert_int_equal(out.len, 0);
        buf_fini(&out);
    }
}

static void test_open(void **state)
{
    (void)state;
    assert_true(json_is_unterminated(slice_str("{")));
    assert_true(json_is_unterminated(slice_str("[{\"a]}\": 1")));
    assert_true(json_is_unterminated(slice_str("\"a\\\"")));
    assert_false(json_is_unterminated(slice_str("{\"a]\": [1]}")));
    assert_false(json_is_unterminated(slice_str("text")));
    assert_false(json_is_unterminated(slice_str("}")));
}

static void test_bounds(void **state)
{
    (void)state;
    char text[5000], why[200] = "";
    struct buf out;
    buf_init(&out, 100);
    memset(text, '[', 32);
    memset(text + 32, ']', 32);
    assert_int_equal(json_to_msgpack(text, 64, &out, why, sizeof(why)), 0);
    memset(text, '[', 33);
    memset(text + 33, ']', 33);
    refused(text, 66, "32 levels deep");
    memset(text, '[', sizeof(text));
    refused(text, sizeof(text),
            "column 33: arrays and objects are nested more than 32 levels deep");
    buf_reset(&out);
    memset(text, 'a', 200);
    text[0] = text[199] = '"';
    assert_int_equal(json_to_msgpack(text, 200, &out, why, sizeof(why)), MUSTER_ETOOBIG);
    assert_non_null(strstr(why, "100 bytes"));
    buf_fini(&out);
}

static void to_json(struct slice value, const char *want)
{
    struct buf out;
    buf_init(&out, 1 << 20);
    assert_int_equal(msgpack_to_json(value, &out), 0);
    assert_int_equal(buf_append(&out, "", 1), 0);
    assert_string_equal((char *)out.data, want);
    buf_fini(&out);
}

static void test_exec_rules(void **state)
{
    (void)state;
    to_json(BYTES("\xc4\x00"), "\"\"");
    to_json(BYTES("\xc4\x01M"), "\"TQ==\"");
    to_json(BYTES("\xc4\x02Ma"), "\"TWE=\"");
    to_json(BYTES("\xc4\x03Man"), "\"TWFu\"");
    to_json(BYTES("\xc4\x03\xfb\xff\xfe"), "\"+//+\"");
    to_json(BYTES("\xcb\x7f\xf0\x00\x00\x00\x00\x00\x00"), "null");
    to_json(BYTES("\xca\x7f\xc0\x00\x00"), "null");
    to_json(BYTES("\xa4"
                  "a\xff\xc3z"),
            "\"a\xef\xbf\xbd\xef\xbf\xbdz\"");
    to_json(BYTES("\xa3\xed\xa0\x80"), "\"\xef\xbf\xbd\xef\xbf\xbd\xef\xbf\xbd\"");
    to_json(BYTES("\x86\x05\x01\xc0\x02\xc3\x03\x92\x01\xa1q\x04\xc4\x01M\x05\xff\x06"),
            "{\"5\":1,\"null\":2,\"true\":3,\"[1,\\\"q\\\"]\":4,\"TQ==\":5,\"-1\":6}");
}

static void test_to_json_refuses(void **state)
{
    (void)state;
    struct buf out;
    buf_init(&out, 10);
    assert_int_equal(msgpack_to_json(SLICE_EMPTY, &out), MUSTER_EPROTO);
    assert_int_equal(msgpack_to_json(BYTES("\x92\x01"), &out), MUSTER_EPROTO);
    assert_int_equal(msgpack_to_json(BYTES("\x01\x01"), &out), MUSTER_EPROTO);
    assert_int_equal(msgpack_to_json(BYTES("\xd4\x01\x00"), &out), MUSTER_EPROTO);
    assert_int_equal(msgpack_to_json(BYTES("\xab"
                                           "hello world"),
                                     &out),
                     MUSTER_EFULL);
    assert_int_equal(out.len, 0);
    buf_fini(&out);
    /* Keys of keys of keys would double their escapes each time, to gigabytes. */
    buf_init(&out, 512);
    uint8_t bytes[64];
    memset(bytes, 0x81, 31);
    memset(bytes + 31, 0xc0, 33);
    assert_int_equal(msgpack_to_json(slice_of(bytes, 63), &out), 0);
    buf_fini(&out);
}

static void test_tree(void **state)
{
    (void)state;
    json_t *tree = msgpack_to_jansson(
        BYTES("\x83\xa1i\x05\xa1u\xcf\xff\xff\xff\xff\xff\xff\xff\xff\xa2k\0\xa1v"));
    assert_non_null(tree);
    assert_int_equal(json_integer_value(json_object_get(tree, "i")), 5);
    assert_true(json_real_value(json_object_get(tree, "u")) == 18446744073709551615.0);
    assert_string_equal(json_string_value(json_object_get(tree, "k\xef\xbf\xbd")), "v");
    json_decref(tree);
    assert_null(msgpack_to_jansson(BYTES("\x81\x01")));
}

/* Printed trees say what msgpack_to_json() says. */
static void test_printed_trees(void **state)
{
    (void)state;
    static const char *const texts[] = {
        "{\"price\":19.99,\"id\":18446744073709551615,\"f\":1.0,\"n\":[null,true,-5,\"a\\u0001\"]}",
        "[]",
        "{}",
        "\"\xef\xb7\x90\"",
        "[\"\xef\xb7\x90\xef\xb7\x90"
        "5\",9223372036854775808,\"\xef\xb7\x90"
        "5\"]",
        "{\"\xef\xb7\x90"
        "5\":1}",
    };
    for (size_t i = 0; i < sizeof texts / sizeof texts[0]; i++) {
        struct buf packed, text;
        char why[200];
        buf_init(&packed, 1 << 20);
        buf_init(&text, 1 << 20);
        assert_int_equal(json_to_msgpack(texts[i], strlen(texts[i]), &packed, why, sizeof why), 0);
        json_t *tree = msgpack_to_printed(buf_slice(&packed));
        assert_int_equal(json_print(tree, &text), 0);
        assert_int_equal(buf_append(&text, "", 1), 0);
        assert_string_equal((char *)text.data, texts[i]);
        json_decref(tree);
        buf_fini(&packed);
        buf_fini(&text);
    }
}

/* The parser frees all that it has built. In quadratic time, that would take minutes. */
static void test_late_mistake(void **state)
{
    struct buf text;
    json_t *tree;
    (void)state;
    buf_init(&text, 1 << 20);
    assert_int_equal(buf_append(&text, "[", 1), 0);
    while (text.len < 600000)
        assert_int_equal(buf_append(&text, "0,", 2), 0);
    alarm(10);
    assert_int_equal(json_load(buf_slice(&text), 0, &tree), MUSTER_EINVAL);
    alarm(0);
    buf_fini(&text);
}

/* ---- without memory ---- */

static int convert(const char *text, struct buf *out)
{
    char why[200];
    return json_to_msgpack(text, strlen(text), out, why, sizeof why);
}

static int convert_near(const char *text, struct buf *out)
{
    char why[200];
    return json_to_msgpack_near(text, strlen(text), out, why, sizeof why);
}

static int convert_wide(const char *text, struct buf *out)
{
    char why[200];
    return json_to_msgpack_wide(text, strlen(text), out, why, sizeof why);
}

static int print(const char *packed, struct buf *out)
{
    return msgpack_to_json(slice_str(packed), out);
}

static int print_tree(const char *packed, struct buf *out)
{
    json_t *tree = msgpack_to_printed(slice_str(packed));
    int error = tree ? json_print(tree, out) : MUSTER_ENOMEM;
    json_decref(tree);
    return error;
}

/* Whichever allocation fails, the result is right or an error, and the input is not called wrong.
 */
static void test_no_memory(void **state)
{
    static const char packed[] = "\x83\xa1k\x93\x01\xc4\x01x\xa2\xff!\x07\xc0\x91\x01"
                                 "\xcf\xff\xff\xff\xff\xff\xff\xff\xff";
    static char many_keys[2048];
    static const struct {
        int (*run)(const char *, struct buf *);
        const char *input;
    } cases[] = {
        {convert, "{\"a\": [1, 2.5, \"a text for which the parser's buffer grows\"], \"b\": {}}"},
        {convert, "[\"its end is hit\", 123456789012345678, 18446744073709551615]"},
        {convert_near, "{\"a\": [NaN, \"\\ud800\", 123456789012345678901234567890]}"},
        {convert_near, "{\"a\": 1, \"b\": 1e3, \"a\": 2}"},
        {convert, many_keys},
        {convert_wide, "[123456789012345678901234567890]"},
        {print, packed},
        {print_tree, packed},
    };
    (void)state;
    for (size_t n = 0, len = 0; n < 200; n++) /* each key replaces the closing brace */
        len += (size_t)snprintf(many_keys + len, sizeof many_keys - len, "%c\"%zu\":0}",
                                n ? ',' : '{', n) -
               1;
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct buf right, out;
        buf_init(&right, 1 << 20);
        buf_init(&out, 1 << 20);
        assert_int_equal(cases[i].run(cases[i].input, &right), 0);
        for (struct sweep s = {0}; sweep_next(&s); buf_fini(&out)) {
            sweep_arm(&s);
            int error = cases[i].run(cases[i].input, &out);
            sweep_arm(NULL);
            if (error ? error != MUSTER_ENOMEM : !slice_eq(buf_slice(&out), buf_slice(&right)))
                fail_msg("case %zu, allocation %u: %s", i, s.failing, err_code(error));
        }
        buf_fini(&right);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_round_trips),
        cmocka_unit_test(test_refuses),
        cmocka_unit_test(test_near),
        cmocka_unit_test(test_near_is_deep),
        cmocka_unit_test(test_near_refuses),
        cmocka_unit_test(test_open),
        cmocka_unit_test(test_bounds),
        cmocka_unit_test(test_exec_rules),
        cmocka_unit_test(test_to_json_refuses),
        cmocka_unit_test(test_tree),
        cmocka_unit_test(test_encodings),
        cmocka_unit_test(test_least),
        cmocka_unit_test(test_printed_trees),
        cmocka_unit_test(test_late_mistake),
        cmocka_unit_test(test_no_memory),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
