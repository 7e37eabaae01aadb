/* fuzz_json.c: parses the input as JSON text, with the strict reader, the lenient ones and the
 * reference, and as a msgpack value. */
#include "proto/base/wire_read.h"
#include "proto/json/json.h"
#include "tests/fuzz/fuzz.h"
#include "tests/lib/json_reference.h"

#define MAX_BYTES  (1 << 20)
#define GROWTH_MAX 32 /* more than JSON_GROWTH: keys that are not strings are escaped again */

typedef int reader(const char *text, size_t len, struct buf *out, char *why, size_t why_size);

/* Returns the value in a buffer that the caller frees; it is empty if the text is refused. */
static struct buf parse_json_with(reader *read, struct slice text)
{
    struct buf value;
    buf_init(&value, MAX_BYTES);
    char why[256] = "";
    if (read((const char *)text.data, text.len, &value, why, sizeof why) < 0) {
        CHECK(why[0] != '\0');
        buf_reset(&value);
    }
    return value;
}

/* A value that came from JSON is the same after it is printed and read again. */
static void check_round_trip(struct slice value)
{
    struct buf text;
    buf_init(&text, MAX_BYTES);
    CHECK(wire_value_check(value) == 0 && msgpack_to_json(value, &text) == 0);
    CHECK(text.len <= JSON_GROWTH * value.len);
    struct buf again = parse_json_with(json_to_msgpack, buf_slice(&text));
    CHECK(slice_eq(buf_slice(&again), value));
    buf_fini(&again);
    buf_fini(&text);
}

static void check_as_json(struct slice text)
{
    CHECK(json_agrees_with_reference(text, MAX_BYTES));
    struct buf exact = parse_json_with(json_to_msgpack, text);
    CHECK(!exact.len || (json_least(text) <= exact.len && !json_is_unterminated(text)));
    reader *const lenient[] = {json_to_msgpack_near, json_to_msgpack_wide};
    for (size_t i = 0; i < 2; i++) {
        struct buf value = parse_json_with(lenient[i], text);
        CHECK(!exact.len || slice_eq(buf_slice(&value), buf_slice(&exact)));
        if (value.len)
            check_round_trip(buf_slice(&value));
        buf_fini(&value);
    }
    buf_fini(&exact);
}

static void check_as_msgpack(struct slice value)
{
    struct buf text;
    buf_init(&text, MAX_BYTES);
    if (wire_reply_body_check(value) == 0) {
        CHECK(msgpack_to_json(value, &text) == 0);
        CHECK(text.len <= GROWTH_MAX * value.len);
        struct buf again = parse_json_with(json_to_msgpack_near, buf_slice(&text));
        CHECK(again.len > 0);
        buf_fini(&again);
        json_t *tree = msgpack_to_printed(value);
        CHECK(tree && json_print(tree, &text) == 0);
        json_decref(tree);
    }
    buf_fini(&text);
    json_decref(msgpack_to_jansson(value));
}

void fuzz(struct slice input)
{
    check_as_json(input);
    check_as_msgpack(input);
}
