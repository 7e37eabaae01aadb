/* json_reference.c: the conversion that muster's JSON parser is compared with.
 *
 * jansson cannot read integers above 2^63-1. Each of them is therefore masked: it becomes a string
 * with a mark in front of the digits. The mark is longer than any run of its letter in the text. */
#include "tests/lib/json_reference.h"

#include <errno.h>
#include <stdlib.h>

#include "proto/base/limits.h"
#include "proto/base/text/encoding_detect.h"
#include "proto/json/json.h"
#include "proto/json/json_parse.h"
#include "proto/json/json_repair.h"
#include "proto/wire/wire.h"

#define MARK          "~"
#define UINT64_DIGITS 20

/* Whether the word is an integer from 2^63 to 2^64-1. */
static bool is_large_integer(struct slice word)
{
    char digits[UINT64_DIGITS + 1] = "";
    if (word.len == 0 || word.len > UINT64_DIGITS || *word.data == '0')
        return false;
    memcpy(digits, word.data, word.len);
    errno = 0;
    return strspn(digits, "0123456789") == word.len && strtoull(digits, NULL, 10) > INT64_MAX &&
           errno == 0;
}

/* Returns the length of the string, word or other byte at the start of the text. */
static size_t token_length(struct slice text)
{
    size_t len = *text.data == '"' ? json_string_end((const char *)text.data, text.len, 0)
                                   : json_word_length(text);
    if (len > text.len)
        return text.len;
    return len ? len : 1;
}

/* A backslash counts, too, because it may start an escape for the mark's letter. */
static size_t choose_mark_length(struct slice text)
{
    size_t len = 1;
    for (size_t at = 0; at < text.len; at++)
        len += text.data[at] == *MARK || text.data[at] == '\\';
    return len;
}

static bool is_colon_next(struct slice text, size_t at)
{
    while (at < text.len && text.data[at] <= ' ')
        at++;
    return at < text.len && text.data[at] == ':';
}

static void mask_integers(struct slice text, size_t mark_len, struct buf *out)
{
    while (text.len > 0) {
        struct slice token = slice_of(text.data, token_length(text));
        if (is_large_integer(token) && !is_colon_next(text, token.len)) {
            (void)buf_append(out, "\"", 1);
            for (size_t i = 0; i < mark_len; i++)
                (void)buf_append(out, MARK, 1);
            (void)buf_printf(out, "%.*s\"", SLICE_FMT(token));
        } else {
            (void)buf_append(out, token.data, token.len);
        }
        slice_skip(&text, token.len);
    }
}

static void write_scalar(const json_t *value, size_t mark_len, struct buf *out)
{
    const char *text = json_string_value(value);
    if (text && strspn(text, MARK) == mark_len)
        wire_uint(out, strtoull(text + mark_len, NULL, 10));
    else if (text)
        wire_str(out, slice_of(text, json_string_length(value)));
    else if (json_is_integer(value))
        wire_int(out, json_integer_value(value));
    else if (json_is_real(value))
        wire_float(out, json_real_value(value));
    else if (json_is_boolean(value))
        wire_bool(out, json_is_true(value));
    else
        wire_nil(out);
}

/* Returns false if the value is nested too deep. */
static bool write_value(json_t *value, size_t mark_len, int depth, struct buf *out)
{
    bool allowed = depth < VALUE_DEPTH_MAX;
    if (json_is_array(value)) {
        wire_array(out, (uint32_t)json_array_size(value));
        for (size_t i = 0; allowed && i < json_array_size(value); i++)
            allowed = write_value(json_array_get(value, i), mark_len, depth + 1, out);
        return allowed;
    }
    if (json_is_object(value)) {
        wire_map(out, (uint32_t)json_object_size(value));
        for (void *at = json_object_iter(value); allowed && at;
             at = json_object_iter_next(value, at)) {
            wire_cstr(out, json_object_iter_key(at));
            allowed = write_value(json_object_iter_value(at), mark_len, depth + 1, out);
        }
        return allowed;
    }
    write_scalar(value, mark_len, out);
    return true;
}

static bool convert_text(struct slice text, size_t flags, struct buf *out)
{
    struct buf masked;
    size_t mark_len = choose_mark_length(text);
    buf_reset(out);
    if (text.len == 0 || memchr(text.data, '\0', text.len)) /* jansson would stop there */
        return false;
    buf_init(&masked, SIZE_MAX);
    mask_integers(text, mark_len, &masked);
    json_t *tree = json_loadb((const char *)masked.data, masked.len,
                              flags | JSON_DECODE_ANY | JSON_ALLOW_NUL, NULL);
    bool converted = tree && write_value(tree, mark_len, 0, out);
    json_decref(tree);
    buf_fini(&masked);
    return converted;
}

static bool convert(struct slice text, size_t flags, struct buf *out)
{
    struct slice rest = text;
    return convert_text(text, flags, out) ||
           (!encoding_check_and_skip_bom(&rest) && rest.len < text.len &&
            convert_text(rest, flags, out));
}

static bool convert_repaired(struct slice text, struct buf *out)
{
    struct buf repaired;
    buf_init(&repaired, SIZE_MAX);
    bool converted = json_repair(text, &repaired) == 0 && convert(buf_slice(&repaired), 0, out);
    buf_fini(&repaired);
    return converted;
}

/* The repair asks muster's parser which words to quote, so that answer is compared, too. */
static bool agrees_on_overflows(struct slice text)
{
    struct buf errors = {0};
    for (; text.len > 0; slice_skip(&text, token_length(text))) {
        struct slice word = slice_of(text.data, json_word_length(text));
        if (word.len == 0 || !strchr("-0123456789", *word.data))
            continue;
        json_error_t problem = {0};
        json_t *number = json_loadb((const char *)word.data, word.len, JSON_DECODE_ANY, &problem);
        bool overflows = !number && json_error_code(&problem) == json_error_numeric_overflow &&
                         !is_large_integer(word);
        json_decref(number);
        if (json_number_overflows(word, &errors) != overflows)
            return false;
    }
    return true;
}

typedef int reader(const char *text, size_t len, struct buf *out, char *why, size_t why_size);

/* `want` is NULL if the text must be refused. What the buffer held before must stay. */
static bool gives(reader *read, struct slice text, size_t max, const struct buf *want)
{
    char why[256] = "";
    struct buf out;
    buf_init(&out, 1 + max);
    wire_nil(&out);
    int error = read((const char *)text.data, text.len, &out, why, sizeof why);
    bool same;
    if (want && want->len <= max)
        same = !error && slice_eq(slice_of(out.data + 1, out.len - 1), buf_slice(want));
    else
        same = error == (want ? MUSTER_ETOOBIG : MUSTER_EINVAL) && out.len == 1 && *why;
    buf_fini(&out);
    return same;
}

bool json_agrees_with_reference(struct slice text, size_t max)
{
    struct buf want;
    buf_init(&want, SIZE_MAX);
    bool valid = convert(text, JSON_REJECT_DUPLICATES, &want);
    bool same = gives(json_to_msgpack, text, max, valid ? &want : NULL);
    bool usable = valid || convert_repaired(text, &want);
    same = same && gives(json_to_msgpack_near, text, max, usable ? &want : NULL);
    buf_fini(&want);
    return same && (valid || agrees_on_overflows(text));
}
