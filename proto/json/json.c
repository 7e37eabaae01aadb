/* json.c: converts JSON text to msgpack. What json_direct.c leaves, jansson parses, and this file
 * converts its tree.
 *
 * jansson cannot read integers above 2^63-1, which msgpack and handlers support. If one occurs, a
 * copy of the text is parsed in which every such integer is masked: it is replaced by a string of
 * the same length, so that positions in error messages stay correct. The string is a mark that no
 * other string begins with, followed by the value in base 36. */
#include "proto/json/json.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "proto/base/text/encoding_detect.h"
#include "proto/base/text/lookalike.h"
#include "proto/base/text/utf8.h"
#include "proto/json/json_direct.h"
#include "proto/json/json_repair.h"
#include "proto/wire/wire.h"

#define PARSE_FLAGS (JSON_DECODE_ANY | JSON_ALLOW_NUL)
#define ESCAPED_MAX 6  /* one character may become \uXXXX */
#define MASK_MIN    19 /* digits of 2^63 */
#define MASK_MAX    20 /* digits of 2^64-1 */
#define MARK_BYTES  4
#define DIGITS      13 /* of 2^63 and 2^64-1 in base 36 */
/* Of each of a number's three runs of digits; together they count for less than nine bytes. */
#define COUNTED_DIGITS 16

_Static_assert(1 + MARK_BYTES + DIGITS + 1 == MASK_MIN, "a mask has quotes, too");

static const char misplaced[] = "an integer above 2^63-1 is not supported in this position";

struct writer {
    struct buf *out;
    const char *mark; /* NULL: no integers are masked */
    bool key_masked;  /* an integer was where no value belongs */
};

static bool is_mask(const struct writer *w, const char *text)
{
    return w->mark && strncmp(text, w->mark, MARK_BYTES) == 0;
}

static int write_value(struct writer *w, const json_t *value, int depth);

static int write_string(struct writer *w, const json_t *value)
{
    const char *text = json_string_value(value);
    size_t len = json_string_length(value);
    if (is_mask(w, text))
        wire_uint(w->out, strtoull(text + len - DIGITS, NULL, 36));
    else
        wire_str(w->out, slice_of(text, len));
    return w->out->error;
}

static int write_array(struct writer *w, const json_t *value, int depth)
{
    size_t count = json_array_size(value);
    wire_array(w->out, (uint32_t)count);
    for (size_t i = 0; i < count; i++) {
        int error = write_value(w, json_array_get(value, i), depth + 1);
        if (error)
            return error;
    }
    return 0;
}

static int write_object(struct writer *w, const json_t *value, int depth)
{
    wire_map(w->out, (uint32_t)json_object_size(value));
    const char *key;
    json_t *member;
    /* the macro requires a non-const pointer but changes nothing */
    json_t *object = (json_t *)(uintptr_t)value;
    json_object_foreach(object, key, member)
    {
        w->key_masked = w->key_masked || is_mask(w, key);
        wire_cstr(w->out, key);
        int error = write_value(w, member, depth + 1);
        if (error)
            return error;
    }
    return 0;
}

static int write_value(struct writer *w, const json_t *value, int depth)
{
    if (w->out->error)
        return w->out->error;
    switch (json_typeof(value)) {
    case JSON_OBJECT:
        return depth < VALUE_DEPTH_MAX ? write_object(w, value, depth) : MUSTER_EINVAL;
    case JSON_ARRAY:
        return depth < VALUE_DEPTH_MAX ? write_array(w, value, depth) : MUSTER_EINVAL;
    case JSON_STRING:
        return write_string(w, value);
    case JSON_INTEGER:
        wire_int(w->out, json_integer_value(value));
        break;
    case JSON_REAL:
        wire_float(w->out, json_real_value(value));
        break;
    case JSON_TRUE:
    case JSON_FALSE:
        wire_bool(w->out, json_is_true(value));
        break;
    case JSON_NULL:
        wire_nil(w->out);
        break;
    }
    return w->out->error;
}

bool json_is_large(const char *digits, size_t len, uint64_t *ret)
{
    char copy[MASK_MAX + 1];
    if (len < MASK_MIN || len > MASK_MAX || digits[0] == '0')
        return false;
    memcpy(copy, digits, len);
    copy[len] = '\0';
    if (strspn(copy, "0123456789") < len)
        return false;
    errno = 0;
    unsigned long long value = strtoull(copy, NULL, 10);
    *ret = value;
    return errno == 0 && value > INT64_MAX;
}

size_t json_string_end(const char *text, size_t len, size_t at)
{
    for (at++; at < len && text[at] != '"'; at++) {
        if (text[at] == '\\')
            at++;
    }
    return at + 1;
}

/* Whitespace between values, which is all below '!', produces no output. Nor do further digits of a
 * long number, which has nine bytes at most. */
size_t json_least(struct slice text)
{
    const char *chars = (const char *)text.data;
    size_t count = 0, digits = 0;
    for (size_t at = 0; at < text.len;) {
        size_t end = chars[at] == '"' ? json_string_end(chars, text.len, at) : at + 1;
        digits = chars[at] >= '0' && chars[at] <= '9' ? digits + 1 : 0;
        count += text.data[at] > ' ' && digits <= COUNTED_DIGITS ? end - at : 0;
        at = end;
    }
    return count / JSON_GROWTH;
}

/* Replaces an integer of `len` digits. */
static void mask(char *text, size_t len, uint64_t value, const char *mark)
{
    memset(text, *mark, len);
    text[0] = text[len - 1] = '"';
    for (size_t at = len - 2; value; value /= 36)
        text[at--] = "0123456789abcdefghijklmnopqrstuvwxyz"[value % 36];
}

/* Masks every large integer in `text`, which ends with NUL. */
static void mask_integers(char *text, size_t len, const char *mark)
{
    for (size_t at = 0; at < len;) {
        size_t number = strspn(text + at, "+-.0123456789eE");
        uint64_t value;
        if (text[at] == '"') {
            at = json_string_end(text, len, at);
        } else if (number == 0) {
            at++;
        } else {
            if (json_is_large(text + at, number, &value))
                mask(text + at, number, value, mark);
            at += number;
        }
    }
}

/* Finds a mark that no string in the text begins with, even if it is written with escapes. */
static bool find_mark(const char *text, char ret[MARK_BYTES + 1])
{
    for (char c = '~'; c > '\\'; c--) {
        char quoted[MARK_BYTES + 2], escaped[8];
        snprintf(quoted, sizeof quoted, "\"%c%c%c%c", c, c, c, c);
        snprintf(escaped, sizeof escaped, "\\u%04x", (unsigned)c);
        memcpy(ret, quoted + 1, MARK_BYTES + 1);
        if (!strstr(text, quoted) && !strcasestr(text, escaped))
            return true;
    }
    return false;
}

/* Writes the tree; `mark` may be NULL. On an error, `out` is as before. */
static int write_tree(const json_t *tree, const char *mark, struct buf *out, char *why,
                      size_t why_size)
{
    struct writer w = {out, mark, false};
    size_t start = out->len;
    int error = write_value(&w, tree, 0);
    if (error == MUSTER_EINVAL)
        snprintf(why, why_size, "arrays and objects nested more than %d deep", VALUE_DEPTH_MAX);
    if (error == MUSTER_EFULL) {
        error = MUSTER_ETOOBIG;
        snprintf(why, why_size, "larger than %zu bytes when encoded as msgpack", out->max);
    }
    if (!error && w.key_masked) {
        error = MUSTER_EINVAL;
        snprintf(why, why_size, "%s", misplaced);
    }
    if (error)
        out->len = start;
    return error;
}

struct place {
    size_t at;
    unsigned line, column; /* in characters, from 1 */
};

/* Returns the position of the byte at `end`, or of the first byte before it that is not UTF-8. */
static struct place place_of(struct slice text, size_t end)
{
    struct place p = {0, 1, 1};
    size_t bytes;
    while (p.at < end && (bytes = utf8_sequence(slice_of(text.data + p.at, text.len - p.at)))) {
        bool newline = text.data[p.at] == '\n';
        p.line += newline;
        p.column = newline ? 1 : p.column + 1;
        p.at += bytes;
    }
    return p;
}

/* Reports the first byte that is not UTF-8; jansson names the one before it. */
static int refuse_byte(struct slice text, char *why, size_t why_size)
{
    struct place p = place_of(text, text.len);
    snprintf(why, why_size,
             "line %u, column %u: byte 0x%02x is not UTF-8; if the text uses a Windows code page, "
             "convert it with iconv -f WINDOWS-1252 -t UTF-8",
             p.line, p.column, p.at < text.len ? text.data[p.at] : 0u);
    return MUSTER_EINVAL;
}

/* Outside of strings, JSON is ASCII. Checks whether jansson stopped, `end` bytes into the text, at
 * a character that only looks like a quote, dash or space. */
static bool refuse_lookalike(struct slice text, size_t end, char *why, size_t why_size)
{
    const char *chars = (const char *)text.data;
    struct lookalike found;
    char what[LOOKALIKE_TEXT_SIZE];
    size_t at = 0;
    while (at < end && text.data[at] < 0x80)
        at = chars[at] == '"' ? json_string_end(chars, text.len, at) : at + 1;
    if (at >= end || !lookalike_find(text, at, &found) || found.at != at)
        return false;
    struct place p = place_of(text, at);
    lookalike_describe(&found, what);
    snprintf(why, why_size, "line %u, column %u: %s", p.line, p.column, what);
    return true;
}

static int refuse(const json_error_t *error, struct slice text, char *why, size_t why_size)
{
    if (json_error_code(error) == json_error_invalid_utf8)
        return refuse_byte(text, why, why_size);
    if (refuse_lookalike(text, (size_t)error->position, why, why_size))
        return MUSTER_EINVAL;
    snprintf(why, why_size, "line %d, column %d: %s", error->line, error->column, error->text);
    return MUSTER_EINVAL;
}

static int parse_large(const char *text, size_t len, size_t flags, struct buf *out, char *why,
                       size_t why_size)
{
    char mark[MARK_BYTES + 1];
    json_error_t problem = {0};
    char *copy = calloc(1, len + 1);
    if (!copy)
        return MUSTER_ENOMEM;
    memcpy(copy, text, len);
    if (!find_mark(copy, mark)) {
        snprintf(why, why_size, "%s", misplaced);
        free(copy);
        return MUSTER_EINVAL;
    }
    mask_integers(copy, len, mark);
    json_t *tree;
    int error = json_load(slice_of(copy, len), flags, &tree, &problem);
    free(copy);
    if (error)
        return error == MUSTER_EINVAL ? refuse(&problem, slice_of(text, len), why, why_size)
                                      : error;
    error = write_tree(tree, mark, out, why, why_size);
    json_decref(tree);
    return error;
}

static int parse_text(const char *text, size_t len, size_t flags, struct buf *out, char *why,
                      size_t why_size)
{
    json_error_t problem = {0};           /* jansson does not always set its code */
    if (len && memchr(text, '\0', len)) { /* jansson would stop there */
        snprintf(why, why_size, "unexpected NUL byte; inside a string, write it as \\u0000");
        return MUSTER_EINVAL;
    }
    json_t *tree;
    int error = json_load(slice_of(text, len), flags, &tree, &problem);
    if (error == MUSTER_ENOMEM)
        return error;
    if (error) {
        if (json_error_code(&problem) == json_error_numeric_overflow)
            return parse_large(text, len, flags, out, why, why_size);
        return refuse(&problem, slice_of(text, len), why, why_size);
    }
    error = write_tree(tree, NULL, out, why, why_size);
    json_decref(tree);
    return error;
}

/* The encoding matters only if the text cannot be read: a byte-order mark is skipped, and another
 * encoding is named in the error. */
static int parse(const char *text, size_t len, size_t flags, struct buf *out, char *why,
                 size_t why_size)
{
    struct slice rest = slice_of(text, len);
    int error = parse_text(text, len, flags, out, why, why_size);
    if (error == MUSTER_ENOMEM)
        snprintf(why, why_size, "%s", err_text(error));
    if (error != MUSTER_EINVAL)
        return error;
    const char *other = encoding_check_and_skip_bom(&rest);
    if (other)
        snprintf(why, why_size, "it is %s", other);
    else if (rest.len < len)
        error = parse_text((const char *)rest.data, rest.len, flags, out, why, why_size);
    return error;
}

int json_tree_to_msgpack(struct slice text, struct buf *out, char *why, size_t why_size)
{
    return parse((const char *)text.data, text.len, PARSE_FLAGS | JSON_REJECT_DUPLICATES, out, why,
                 why_size);
}

int json_to_msgpack(const char *text, size_t len, struct buf *out, char *why, size_t why_size)
{
    if (json_direct_to_msgpack(slice_of(text, len), out))
        return 0;
    return json_tree_to_msgpack(slice_of(text, len), out, why, why_size);
}

int json_to_msgpack_near(const char *text, size_t len, struct buf *out, char *why, size_t why_size)
{
    char still[160];
    struct buf mended;
    int error = json_to_msgpack(text, len, out, why, why_size);
    if (!error && why_size)
        *why = '\0';
    if (error != MUSTER_EINVAL)
        return error;
    buf_init(&mended, len * ESCAPED_MAX + 2);
    error = json_repair(slice_of(text, len), &mended);
    if (!error) /* the last of several equal keys counts */
        error = parse((const char *)mended.data, mended.len, PARSE_FLAGS, out, still, sizeof still);
    buf_fini(&mended);
    return error;
}

int json_to_msgpack_wide(const char *text, size_t len, struct buf *out, char *why, size_t why_size)
{
    struct buf widened;
    int error = json_to_msgpack(text, len, out, why, why_size);
    if (error != MUSTER_EINVAL)
        return error;
    buf_init(&widened, 2 * len + 2);
    error = json_big_ints_to_floats(slice_of(text, len), &widened);
    if (!error)
        error = json_to_msgpack((const char *)widened.data, widened.len, out, why, why_size);
    buf_fini(&widened);
    return error;
}
