/* test_json_parse.c: the JSON parser gives the same results as the reference. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <inttypes.h>
#include <stdio.h>
#include <unistd.h>

#include "proto/base/rng.h"
#include "proto/json/json.h"
#include "proto/json/json_string.h"
#include "proto/wire/wire.h"
#include "tests/lib/json_reference.h"

#define ROOM         (1 << 20)
#define ROUNDS       20000
#define MUTATIONS    10000
#define COUNT(array) (sizeof(array) / sizeof(array)[0])

static const char *const ordinary[] = {
    "{\"id\":7,\"items\":[{\"sku\":\"a\",\"price\":12.25},{\"sku\":\"b\",\"price\":0.1}],\"x\":"
    "null}",
    " [ true ,\tfalse,\r\n{ } , [ ] , \"\" ] ",
    "[0,-0,-0.0,1e9,1E-7,2.5e+3,0.30000000000000004,9223372036854775807,-9223372036854775807,1e-"
    "999]",
    "\"\\\"\\\\\\/\\b\\f\\n\\r\\t \\u0041\\u00e9\\u20AC\\ud83d\\ude00 \xc3\xa9\xf0\x9f\x98\x80\x7f "
    "end\"",
    "{\"a\":{\"a\":1,\"b\":2},\"b\":{\"\\u0061b\":[0,1,2,3,4,5,6,7,8,9,10,11,12,13,14,15],\"a\":0}"
    "}",
    "[18446744073709551615,9223372036854775808,-9223372036854775808,\"a\\u0000b\",\"~1\",1e308]",
    "\xef\xbb\xbf[0.1234567890123456789012345678901234567890123456789]",
};

/* Returns whether the text is valid. */
static bool compare_with_reference(struct slice text, size_t max)
{
    char why[256];
    struct buf out;
    uint8_t *exact = memcpy(malloc(text.len), text.data, text.len); /* ASan sees a read beyond it */
    if (!json_agrees_with_reference(slice_of(exact, text.len), max))
        fail_msg("with room for %zu bytes, the reference differs for %.*s", max, SLICE_FMT(text));
    free(exact);
    buf_init(&out, max);
    int error = json_to_msgpack((const char *)text.data, text.len, &out, why, sizeof why);
    buf_fini(&out);
    return error == 0;
}

static void test_text_is_cut_and_room_is_short_at_each_byte(void **state)
{
    (void)state;
    for (size_t i = 0; i < COUNT(ordinary); i++) {
        struct slice text = slice_str(ordinary[i]);
        assert_true(compare_with_reference(text, ROOM));
        for (size_t less = 1; less < text.len; less++) {
            (void)compare_with_reference(slice_of(text.data, less), ROOM);
            (void)compare_with_reference(text, less);
        }
    }
}

static void test_arrays_and_objects_get_the_right_header_at_each_size(void **state)
{
    static const size_t counts[] = {15, 16, 255, 65535, 65536};
    (void)state;
    for (size_t i = 0; i < COUNT(counts); i++) {
        struct buf array, object;
        buf_init(&array, ROOM);
        buf_init(&object, ROOM);
        for (size_t n = 0; n < counts[i]; n++) {
            (void)buf_printf(&array, "%c%zu", n ? ',' : '[', n);
            (void)buf_printf(&object, "%c\"%zu\":1", n ? ',' : '{', n);
        }
        assert_int_equal(buf_append(&array, "]", 1) | buf_append(&object, "}", 1), 0);
        assert_true(compare_with_reference(buf_slice(&array), ROOM));
        assert_true(compare_with_reference(buf_slice(&object), ROOM));
        buf_fini(&array);
        buf_fini(&object);
    }
}

static void test_mutated_text(void **state)
{
    static const char bytes[] = "\"\\{}[],:0123456789.eE+-u dDaAbf\n\x01\x80\xc3\xa9\xed\xf0ntl";
    struct rng rng = {1};
    size_t converted = 0;
    (void)state;
    for (size_t round = 0; round < MUTATIONS; round++) {
        char text[256];
        const char *original = ordinary[round % COUNT(ordinary)];
        size_t len = (size_t)snprintf(text, sizeof text, "%s", original);
        for (uint64_t changes = 1 + rng_below(&rng, 2); changes > 0; changes--) {
            size_t at = rng_below(&rng, len), removed = rng_below(&rng, 2);
            size_t added = removed ? rng_below(&rng, 2) : 1;
            memmove(text + at + added, text + at + removed, len - at - removed);
            memset(text + at, bytes[rng_below(&rng, sizeof bytes)], added);
            len = len + added - removed;
        }
        converted += compare_with_reference(slice_of(text, len), ROOM);
    }
    assert_in_range(converted, MUTATIONS / 20, MUTATIONS / 2);
}

static void generate_value(struct rng *rng, int depth, struct buf *out);

/* Some objects have duplicate keys, and one of the duplicates may be written with an escape. */
static void generate_object(struct rng *rng, int depth, struct buf *out)
{
    static const char *const prefixes[] = {"", "k", "\\u006b", "a long prefix of many keys "};
    uint64_t count = rng_below(rng, depth == 0 && rng_below(rng, 8) == 0 ? 300 : 5);
    uint64_t names = rng_below(rng, 3) ? UINT32_MAX : count;
    (void)buf_append(out, "{", 1);
    for (uint64_t i = 0; i < count; i++) {
        const char *prefix = prefixes[rng_below(rng, COUNT(prefixes))];
        (void)buf_printf(out, "%s\"%s%" PRIu64 "\":", i ? ", " : "", prefix, rng_below(rng, names));
        generate_value(rng, depth + 1, out);
    }
    (void)buf_append(out, "}", 1);
}

static void generate_value(struct rng *rng, int depth, struct buf *out)
{
    static const char *const valid[] = {"null",        "-7",    "2.5", "18446744073709551615",
                                        "\"\\u0000\"", "[[],1]"};
    static const char *const repairable[] = {"NaN",
                                             "-1e999",
                                             "18446744073709551616",
                                             "-9223372036854775809",
                                             "7-9223372036854775809",
                                             "9223372036854775808x",
                                             "\"\\ud800\"",
                                             "{\"\\u0000\":1,\"\\udc00\":2}"};
    if (depth < 4 && rng_below(rng, 3) == 0)
        generate_object(rng, depth, out);
    else if (rng_below(rng, 50) == 0)
        (void)buf_printf(out, "%s", repairable[rng_below(rng, COUNT(repairable))]);
    else
        (void)buf_printf(out, "%s", valid[rng_below(rng, COUNT(valid))]);
}

/* With little room, some values fit only after their repeated keys are merged. */
static void test_generated_objects(void **state)
{
    enum { OBJECTS = 300 };
    struct rng rng = {3};
    struct buf text;
    size_t converted = 0;
    (void)state;
    buf_init(&text, ROOM);
    for (size_t round = 0; round < OBJECTS; round++) {
        buf_reset(&text);
        generate_object(&rng, 0, &text);
        converted += compare_with_reference(buf_slice(&text), ROOM);
        (void)compare_with_reference(buf_slice(&text), rng_below(&rng, text.len));
    }
    assert_in_range(converted, OBJECTS / 4, OBJECTS * 9 / 10);
    buf_fini(&text);
}

/* Comparing each key with all others, or parsing again at each level, would take far longer. */
static void test_a_repeated_key_is_found_among_many_at_the_deepest_level(void **state)
{
    enum { KEYS = 100000, LEVELS = 31 };
    char why[256];
    struct buf text, out;
    (void)state;
    buf_init(&text, SIZE_MAX);
    buf_init(&out, SIZE_MAX);
    for (int level = 0; level < LEVELS; level++)
        (void)buf_printf(&text, "{\"a\":0,\"b\":");
    for (int n = 0; n < KEYS; n++)
        (void)buf_printf(&text, "%c\"%030d\":0\n", n ? ',' : '{', n);
    (void)buf_printf(&text, ", \"%030d\":1}", KEYS / 2);
    for (int level = 0; level < LEVELS; level++)
        (void)buf_printf(&text, "}");
    alarm(10);
    assert_int_equal(json_to_msgpack((char *)text.data, text.len, &out, why, sizeof why),
                     MUSTER_EINVAL);
    alarm(0);
    assert_string_equal(why, "line 100001, column 3: duplicate key \"00000...");
    buf_fini(&text);
    buf_fini(&out);
}

static void assert_printed(struct buf *value, const char *want)
{
    struct buf text;
    buf_init(&text, ROOM);
    assert_int_equal(msgpack_to_json(buf_slice(value), &text) | buf_append(&text, "", 1), 0);
    assert_string_equal((char *)text.data, want);
    buf_fini(&text);
    buf_reset(value);
}

static void assert_printed_as_by_libc(struct buf *value, double real)
{
    char text[64];
    for (int digits = 15; digits == 15 || strtod(text, NULL) != real; digits++)
        (void)snprintf(text, sizeof text, "%.*g", digits, real);
    wire_float(value, real);
    if (!strpbrk(text, ".e"))
        memcpy(text + strlen(text), ".0", sizeof ".0");
    assert_printed(value, text);
}

static void test_numbers_are_read_and_printed_as_libc_does(void **state)
{
    struct rng rng = {2};
    struct buf value;
    (void)state;
    buf_init(&value, ROOM);
    for (size_t round = 0; round < ROUNDS; round++) {
        char text[64];
        int64_t integer = round ? (int64_t)rng_u64(&rng) >> rng_below(&rng, 64) : INT64_MIN;
        (void)snprintf(text, sizeof text, "%" PRId64, integer);
        wire_int(&value, integer);
        assert_printed(&value, text);

        double real = (double)integer / (double)(UINT64_C(1) << rng_below(&rng, 40));
        (void)snprintf(text, sizeof text, "%.*f", 1 + (int)rng_below(&rng, 10), real);
        assert_true(compare_with_reference(slice_str(text), ROOM));
        real = strtod(text, NULL);
        size_t len = strlen(text);
        (void)snprintf(text + len, sizeof text - len, "e%d", (int)rng_below(&rng, 61) - 30);
        assert_true(compare_with_reference(slice_str(text), ROOM));
        assert_printed_as_by_libc(&value, real);
    }
    buf_fini(&value);
}

static void test_unix_times_are_printed_as_libc_does(void **state)
{
    static const uint64_t edges[] = {1000000000, 1ULL << 30, 1ULL << 31,
                                     1ULL << 32, 1ULL << 33, 10000000000};
    static const uint64_t clock_rates[] = {1000, 100000, 1000000, 1000000000};
    struct rng rng = {3};
    struct buf value;
    (void)state;
    buf_init(&value, ROOM);
    for (size_t round = 0; round < ROUNDS; round++) {
        uint64_t at_edge = edges[rng_below(&rng, COUNT(edges))] - rng_below(&rng, 2);
        double seconds = (double)(round % 2 ? at_edge : rng_u64(&rng) % 12000000000);
        /* Short binary fractions are the ones that lie halfway between two decimals. */
        uint64_t rate = round % 3 ? UINT64_C(1) << rng_below(&rng, 25)
                                  : clock_rates[rng_below(&rng, COUNT(clock_rates))];
        const uint64_t ticks[] = {1, rng_below(&rng, rate), rate - 1};
        for (size_t i = 0; i < COUNT(ticks); i++)
            assert_printed_as_by_libc(&value, seconds + (double)ticks[i] / (double)rate);
    }
    buf_fini(&value);
}

static void test_plain_text_ends_at_each_special_byte(void **state)
{
    (void)state;
    for (unsigned byte = 0; byte < 256; byte++) {
        bool special = byte < 0x20 || byte >= 0x80 || byte == '"' || byte == '\\';
        for (size_t at = 0; at < 19; at++) {
            uint8_t text[19];
            memset(text, at % 2 ? ' ' : '#', sizeof text); /* one above a control byte, a quote */
            text[at] = (uint8_t)byte;
            assert_int_equal(json_unescaped_ascii_length(slice_of(text, 19)), special ? at : 19);
        }
    }
}

/* A lone string is printed without the shortcut, so it shows what to expect. */
static void check_string_in_container(struct slice text, bool is_key)
{
    static const char padding[] = "padding that is longer than any short string";
    struct buf value, want;
    buf_init(&value, ROOM);
    buf_init(&want, ROOM);
    wire_str(&value, text);
    assert_int_equal(buf_append(&want, is_key ? "{" : "[", 1), 0);
    assert_int_equal(msgpack_to_json(buf_slice(&value), &want), 0);
    assert_int_equal(buf_printf(&want, is_key ? ":\"%s\"}" : ",\"%s\"]", padding), 0);
    (void)compare_with_reference(buf_slice(&want), ROOM);
    buf_reset(&value);
    if (is_key)
        wire_map(&value, 1);
    else
        wire_array(&value, 2);
    wire_str(&value, text);
    wire_cstr(&value, padding);
    assert_int_equal(buf_append(&want, "", 1), 0);
    assert_printed(&value, (const char *)want.data);

    buf_reset(&want);
    (void)buf_printf(&want, is_key ? "{\"%.*s\":\"%s\"}" : "[\"%.*s\",\"%s\"]", SLICE_FMT(text),
                     padding);
    (void)compare_with_reference(buf_slice(&want), ROOM);
    buf_fini(&value);
    buf_fini(&want);
}

static void test_short_strings_with_a_special_byte_at_each_place(void **state)
{
    static const uint8_t bytes[] = {0, 0x1f, ' ', '"', '\\', 0x7f, 0x80, 0xa5, 0xff};
    uint8_t text[JSON_SHORT_BYTES + 2];
    (void)state;
    for (size_t len = 0; len <= sizeof text; len++)
        for (size_t at = 0; at <= len && at < sizeof text; at++)
            for (size_t i = 0; i < COUNT(bytes); i++) {
                memset(text, 'a', sizeof text);
                text[at] = bytes[i];
                check_string_in_container(slice_of(text, len), false);
                check_string_in_container(slice_of(text, len), true);
            }
}

/* The buffers have exactly the room that they may use, so that ASan sees a write beyond it. */
static void test_short_strings_stay_within_the_room(void **state)
{
    static const char text[] = "{\"\":[\"a\",\"thirty-one bytes, and not more.\",\"b\"],"
                               "\"key\":\"thirty-one bytes, and not more.\",\"c\":\"d\"}";
    char why[256];
    struct buf value, out;
    (void)state;
    buf_init(&value, ROOM);
    assert_int_equal(json_to_msgpack(text, strlen(text), &value, why, sizeof why), 0);
    uint8_t *exact = memcpy(malloc(value.len), value.data, value.len);
    for (size_t room = 1; room <= sizeof text; room++) {
        buf_init(&out, room);
        int error = msgpack_to_json(slice_of(exact, value.len), &out);
        assert_int_equal(error, room < strlen(text) ? MUSTER_EFULL : 0);
        assert_true(slice_is(buf_slice(&out), error ? "" : text));
        buf_fini(&out);

        buf_init(&out, room);
        assert_non_null(buf_reserve(&out, room));
        error = json_to_msgpack(text, strlen(text), &out, why, sizeof why);
        assert_true(error ? room < value.len : slice_eq(buf_slice(&out), buf_slice(&value)));
        buf_fini(&out);
    }
    free(exact);
    buf_fini(&value);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_text_is_cut_and_room_is_short_at_each_byte),
        cmocka_unit_test(test_arrays_and_objects_get_the_right_header_at_each_size),
        cmocka_unit_test(test_mutated_text),
        cmocka_unit_test(test_generated_objects),
        cmocka_unit_test(test_a_repeated_key_is_found_among_many_at_the_deepest_level),
        cmocka_unit_test(test_numbers_are_read_and_printed_as_libc_does),
        cmocka_unit_test(test_unix_times_are_printed_as_libc_does),
        cmocka_unit_test(test_plain_text_ends_at_each_special_byte),
        cmocka_unit_test(test_short_strings_with_a_special_byte_at_each_place),
        cmocka_unit_test(test_short_strings_stay_within_the_room),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
