/* json_big_int.c: prints a jansson tree. jansson itself would print 19.99 as 19.989999999999998. */
#include "proto/json/json_big_int.h"

#include "proto/json/json.h"
#include "proto/wire/wire.h"

static void put(struct buf *out, const char *text)
{
    (void)buf_append(out, text, strlen(text));
}

static struct slice without_mark(struct slice text)
{
    size_t len = sizeof JSON_MARK - 1;
    return slice_of(text.data + len, text.len - len);
}

/* Prints a single value as msgpack_to_json() does, so that the same rules apply. */
static void put_packed(struct buf *packed, struct buf *out)
{
    int error = packed->error ? packed->error : msgpack_to_json(buf_slice(packed), out);
    out->error = out->error ? out->error : error;
    buf_fini(packed);
}

static void put_text(struct slice text, struct buf *out)
{
    struct buf packed;
    buf_init(&packed, out->max);
    wire_str(&packed, text);
    put_packed(&packed, out);
}

/* A mark followed by digits is an integer; two marks are a string that begins with one. */
static void put_string(const json_t *value, struct buf *out)
{
    struct slice text = slice_of(json_string_value(value), json_string_length(value));
    bool marked = json_has_mark(text);
    text = marked ? without_mark(text) : text;
    if (marked && !json_has_mark(text))
        (void)buf_append(out, text.data, text.len);
    else
        put_text(text, out);
}

static void put_scalar(const json_t *value, struct buf *out)
{
    struct buf packed;
    buf_init(&packed, out->max);
    if (json_is_real(value))
        wire_float(&packed, json_real_value(value));
    else if (json_is_integer(value))
        wire_int(&packed, json_integer_value(value));
    else if (json_is_boolean(value))
        wire_bool(&packed, json_is_true(value));
    else
        wire_nil(&packed);
    put_packed(&packed, out);
}

static void put_value(const json_t *value, struct buf *out);

static void put_object(const json_t *object, struct buf *out)
{
    const char *key, *before = "";
    json_t *member;
    put(out, "{");
    /* the macro requires a non-const pointer but changes nothing */
    json_object_foreach((json_t *)(uintptr_t)object, key, member)
    {
        put(out, before);
        put_text(slice_str(key), out);
        put(out, ":");
        put_value(member, out);
        before = ",";
    }
    put(out, "}");
}

static void put_array(const json_t *array, struct buf *out)
{
    put(out, "[");
    for (size_t i = 0; i < json_array_size(array); i++) {
        put(out, i ? "," : "");
        put_value(json_array_get(array, i), out);
    }
    put(out, "]");
}

static void put_value(const json_t *value, struct buf *out)
{
    if (json_is_object(value))
        put_object(value, out);
    else if (json_is_array(value))
        put_array(value, out);
    else if (json_is_string(value))
        put_string(value, out);
    else
        put_scalar(value, out);
}

int json_print(const json_t *tree, struct buf *out)
{
    put_value(tree, out);
    return out->error;
}
