/* test_json_direct.c: the fast conversions between JSON and msgpack give the same results as the
 * slow ones. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <inttypes.h>
#include <stdio.h>

#include "proto/base/rng.h"
#include "proto/json/json.h"
#include "proto/json/json_direct.h"
#include "proto/wire/wire.h"

#define ROOM   (1 << 20)
#define ROUNDS 20000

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
};

/* Returns whether the direct converter accepted the text. If so, its output must equal the tree
 * converter's; if not, its buffer must be unchanged. */
static bool convert_and_compare_with_tree(struct slice text, size_t max)
{
    char why[256];
    struct buf direct, tree;
    buf_init(&direct, max + 1);
    buf_init(&tree, max + 1);
    wire_nil(&direct);
    wire_nil(&tree);
    uint8_t *exact = memcpy(malloc(text.len), text.data, text.len); /* ASan sees a read beyond it */
    bool converted = json_direct_to_msgpack(slice_of(exact, text.len), &direct);
    int error = converted ? json_tree_to_msgpack(text, &tree, why, sizeof why) : 0;
    if (error || direct.error || !slice_eq(buf_slice(&direct), buf_slice(&tree)))
        fail_msg("the ways differ for %.*s", SLICE_FMT(text));
    free(exact);
    buf_fini(&direct);
    buf_fini(&tree);
    return converted;
}

static void test_ordinary_text_is_converted_directly(void **state)
{
    (void)state;
    for (size_t i = 0; i < sizeof ordinary / sizeof ordinary[0]; i++) {
        struct slice text = slice_str(ordinary[i]);
        assert_true(convert_and_compare_with_tree(text, ROOM));
        for (size_t less = 1; less < text.len; less++) {
            (void)convert_and_compare_with_tree(slice_of(text.data, less), ROOM);
            (void)convert_and_compare_with_tree(text, less);
        }
    }
}

static void test_arrays_and_objects_get_the_right_header_at_each_size(void **state)
{
    static const size_t counts[] = {15, 16, 255, 65535, 65536};
    (void)state;
    for (size_t i = 0; i < sizeof counts / sizeof counts[0]; i++) {
        struct buf array, object;
        buf_init(&array, ROOM);
        buf_init(&object, ROOM);
        for (size_t n = 0; n < counts[i]; n++) {
            (void)buf_printf(&array, "%c%zu", n ? ',' : '[', n);
            (void)buf_printf(&object, "%c\"%zu\":1", n ? ',' : '{', n);
        }
        assert_int_equal(buf_append(&array, "]", 1) | buf_append(&object, "}", 1), 0);
        assert_true(convert_and_compare_with_tree(buf_slice(&array), ROOM));
        assert_int_equal(convert_and_compare_with_tree(buf_slice(&object), ROOM), counts[i] < 256);
        buf_fini(&array);
        buf_fini(&object);
    }
}

static void test_both_converters_agree_on_mutated_text(void **state)
{
    static const char bytes[] = "\"\\{}[],:0123456789.eE+-u dDaAbf\n\x01\x80\xc3\xa9\xed\xf0ntl";
    struct rng rng = {1};
    size_t converted = 0;
    (void)state;
    for (size_t round = 0; round < ROUNDS; round++) {
        char text[256];
        const char *original = ordinary[round % (sizeof ordinary / sizeof ordinary[0])];
        size_t len = (size_t)snprintf(text, sizeof text, "%s", original);
        for (uint64_t changes = 1 + rng_below(&rng, 2); changes > 0; changes--) {
            size_t at = rng_below(&rng, len), removed = rng_below(&rng, 2);
            size_t added = removed ? rng_below(&rng, 2) : 1;
            memmove(text + at + added, text + at + removed, len - at - removed);
            memset(text + at, bytes[rng_below(&rng, sizeof bytes)], added);
            len = len + added - removed;
        }
        converted += convert_and_compare_with_tree(slice_of(text, len), ROOM);
    }
    assert_in_range(converted, ROUNDS / 20, ROUNDS / 2);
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
        assert_true(convert_and_compare_with_tree(slice_str(text), ROOM));
        real = strtod(text, NULL);
        for (int digits = 15; digits == 15 || strtod(text, NULL) != real; digits++)
            (void)snprintf(text, sizeof text, "%.*g", digits, real);
        wire_float(&value, real);
        if (!strpbrk(text, ".e"))
            memcpy(text + strlen(text), ".0", sizeof ".0");
        assert_printed(&value, text);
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

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_ordinary_text_is_converted_directly),
        cmocka_unit_test(test_arrays_and_objects_get_the_right_header_at_each_size),
        cmocka_unit_test(test_both_converters_agree_on_mutated_text),
        cmocka_unit_test(test_numbers_are_read_and_printed_as_libc_does),
        cmocka_unit_test(test_plain_text_ends_at_each_special_byte),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
