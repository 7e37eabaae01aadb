/* json_big_int.c: prints a jansson tree as JSON, with its big integers. jansson's own printer is
 * not used, since it would also print 19.99 as 19.989999999999998. */
#include "proto/json/json_big_int.h"

#include "proto/json/json.h"
#include "proto/wire/wire.h"

static void append_text(struct buf *out, const char *text)
{
    (void)buf_append(out, text, strlen(text));
}

static struct slice strip_big_int_mark(struct slice text)
{
    size_t len = sizeof JSON_MARK - 1;
    return slice_of(text.data + len, text.len - len);
}

/* Prints a single value as msgpack_to_json() does, so that the same rules apply. */
static void print_as_json_and_free(struct buf *packed, struct buf *out)
{
    int error = packed->error ? packed->error : msgpack_to_json(buf_slice(packed), out);
    out->error = out->error ? out->error : error;
    buf_fini(packed);
}

static void print_quoted(struct slice text, struct buf *out)
{
    struct buf packed;
    buf_init(&packed, out->max);
    wire_str(&packed, text);
    print_as_json_and_free(&packed, out);
}

/* A mark followed by digits is an integer; two marks are a string that begins with one. */
static void print_string_or_big_int(const json_t *value, struct buf *out)
{
    struct slice text = slice_of(json_string_value(value), json_string_length(value));
    bool marked = json_has_big_int_mark(text);
    text = marked ? strip_big_int_mark(text) : text;
    if (marked && !json_has_big_int_mark(text))
        (void)buf_append(out, text.data, text.len);
    else
        print_quoted(text, out);
}

static void print_scalar(const json_t *value, struct buf *out)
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
    print_as_json_and_free(&packed, out);
}

static void print_value(const json_t *value, struct buf *out);

static void print_object(const json_t *object, struct buf *out)
{
    const char *key, *before = "";
    json_t *member;
    append_text(out, "{");
    /* the macro requires a non-const pointer but changes nothing */
    json_object_foreach((json_t *)(uintptr_t)object, key, member)
    {
        append_text(out, before);
        print_quoted(slice_str(key), out);
        append_text(out, ":");
        print_value(member, out);
        before = ",";
    }
    append_text(out, "}");
}

static void print_array(const json_t *array, struct buf *out)
{
    append_text(out, "[");
    for (size_t i = 0; i < json_array_size(array); i++) {
        append_text(out, i ? "," : "");
        print_value(json_array_get(array, i), out);
    }
    append_text(out, "]");
}

static void print_value(const json_t *value, struct buf *out)
{
    if (json_is_object(value))
        print_object(value, out);
    else if (json_is_array(value))
        print_array(value, out);
    else if (json_is_string(value))
        print_string_or_big_int(value, out);
    else
        print_scalar(value, out);
}

int json_print(const json_t *tree, struct buf *out)
{
    print_value(tree, out);
    return out->error;
}
