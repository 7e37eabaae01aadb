/* test_value_cut.c: a cut value is well-formed, fits its limit, and invents nothing. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "proto/base/rng.h"
#include "proto/base/text/utf8.h"
#include "proto/base/value_cut.h"
#include "proto/wire/wire.h"

#define ROOM 400

static void write_random_value(struct buf *out, struct rng *rng, unsigned depth)
{
    static const char *const texts[] = {"", "key", "Grüße aus 東京, with 😀😀😀 and a long tail"};
    uint32_t count = (uint32_t)rng_below(rng, 6);
    uint64_t choice = rng_below(rng, depth ? 5 : 2);
    if (choice == 0)
        wire_uint(out, 1ull << rng_below(rng, 64));
    else if (choice == 1)
        wire_cstr(out, texts[count % 3]);
    else if (choice == 2)
        wire_array(out, count);
    else
        wire_map(out, count);
    for (uint32_t i = 0; choice >= 2 && i < count; i++) {
        if (choice > 2)
            wire_cstr(out, texts[rng_below(rng, 3)]);
        write_random_value(out, rng, depth - 1);
    }
}

static void expect_start_of(struct wire_reader *whole, struct wire_reader *cut, bool is_key)
{
    struct wire_token a, b;
    assert_int_equal(wire_read(whole, &a), 0);
    assert_int_equal(wire_read(cut, &b), 0);
    assert_int_equal(a.kind, b.kind);
    if (a.kind == WIRE_UINT) {
        assert_int_equal(a.uint, b.uint);
    } else if (a.kind == WIRE_STR) {
        assert_in_range(b.bytes.len, is_key ? a.bytes.len : 0, a.bytes.len);
        assert_memory_equal(a.bytes.data, b.bytes.data, b.bytes.len);
        assert_true(utf8_is_text(b.bytes));
    } else {
        uint32_t each = a.kind == WIRE_MAP ? 2 : 1;
        assert_in_range(b.count, 0, a.count);
        for (uint32_t i = 0; i < b.count * each; i++)
            expect_start_of(whole, cut, a.kind == WIRE_MAP && i % 2 == 0);
        for (uint32_t i = b.count * each; i < a.count * each; i++)
            assert_int_equal(wire_skip(whole, NULL), 0);
    }
}

static struct slice cut_and_check(const struct buf *value, size_t max)
{
    static uint8_t out[ROOM + 1];
    out[max] = 0xc1;
    struct slice cut = value_cut(buf_slice(value), out, max);
    assert_int_equal(out[max], 0xc1);
    assert_true(!cut.len || !wire_value_check(cut));
    return cut;
}

static void random_values_keep_their_start(void **state)
{
    (void)state;
    struct rng rng = {1};
    struct buf value;
    buf_init(&value, SIZE_MAX);
    for (int i = 0; i < 5000; i++) {
        size_t max = rng_below(&rng, ROOM);
        buf_reset(&value);
        write_random_value(&value, &rng, 4);
        struct wire_reader whole = {buf_slice(&value)}, cut = {cut_and_check(&value, max)};
        if (cut.left.len || max > sizeof(uint64_t))
            expect_start_of(&whole, &cut, false);
        value.data[rng_below(&rng, value.len)] = (uint8_t)rng_u64(&rng); /* as in a damaged row */
        (void)cut_and_check(&value, max);
    }
    buf_fini(&value);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(random_values_keep_their_start)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
