/* json_repair.c: repairs the text in one pass. Whether the rest is JSON is up to the parser. */
#include "proto/json/json_repair.h"

#include <stdlib.h>

#include "proto/base/limits.h"
#include "proto/base/text/utf8.h"
#include "proto/json/json.h"

#define ESCAPE_BYTES   6u /* of \uXXXX */
#define INTEGER_BEYOND 19 /* shorter integers fit into 64 bits */

static const char replacement[] = "\xef\xbf\xbd"; /* U+FFFD */

struct mender {
    struct slice left;
    struct buf *out;
    unsigned depth;
};

static void copy(struct mender *m, size_t bytes)
{
    bytes = bytes < m->left.len ? bytes : m->left.len;
    (void)buf_append(m->out, m->left.data, bytes);
    slice_skip(&m->left, bytes);
}

static void replace(struct mender *m, size_t bytes)
{
    (void)buf_append(m->out, replacement, sizeof replacement - 1);
    slice_skip(&m->left, bytes);
}

/* ---- strings ---- */

/* Returns the number of a \uXXXX at the start, or -1. */
static long escaped_unit(struct slice s)
{
    char digits[5] = "";

    if (s.len < ESCAPE_BYTES || s.data[0] != '\\' || s.data[1] != 'u')
        return -1;
    memcpy(digits, s.data + 2, 4);
    return strspn(digits, "0123456789abcdefABCDEF") == 4 ? strtol(digits, NULL, 16) : -1;
}

static void mend_escape(struct mender *m, bool in_key)
{
    long unit = escaped_unit(m->left);
    long next =
        m->left.len > ESCAPE_BYTES
            ? escaped_unit(slice_of(m->left.data + ESCAPE_BYTES, m->left.len - ESCAPE_BYTES))
            : -1;

    if (unit >= 0xd800 && unit < 0xdc00 && next >= 0xdc00 && next < 0xe000)
        copy(m, 2 * ESCAPE_BYTES);
    else if ((unit >= 0xd800 && unit < 0xe000) || (unit == 0 && in_key))
        replace(m, ESCAPE_BYTES);
    else
        copy(m, 2); /* the digits of a complete character are copied as plain text */
}

/* Handles a character inside quotes that is not an escape. If a string by itself contains line
 * breaks, it is not meant as JSON; within an array or object, it is. */
static void mend_character(struct mender *m, bool in_value)
{
    size_t bytes = utf8_sequence(m->left);
    uint8_t c = *m->left.data;

    if (!bytes) {
        replace(m, 1);
    } else if (c < ' ' && (in_value || c != '\n')) {
        (void)buf_printf(m->out, "\\u%04x", c);
        slice_skip(&m->left, 1);
    } else {
        copy(m, bytes);
    }
}

static bool is_space(uint8_t c)
{
    return c == ' ' || c == '\t' || c == '\n' || c == '\r';
}

static void mend_string(struct mender *m)
{
    size_t end = json_string_end((const char *)m->left.data, m->left.len, 0), after = end;
    const uint8_t *last;

    while (after < m->left.len && is_space(m->left.data[after]))
        after++;
    bool in_key = after < m->left.len && m->left.data[after] == ':';
    last = m->left.data + (end < m->left.len ? end : m->left.len) - 1;
    copy(m, 1);
    while (m->left.len && m->left.data < last) {
        if (*m->left.data == '\\')
            mend_escape(m, in_key);
        else
            mend_character(m, false);
    }
    copy(m, 1);
}

/* ---- numbers ---- */

static bool is_word(uint8_t c)
{
    return (c >= '0' && c <= '9') || (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || c == '+' ||
           c == '-' || c == '.';
}

/* Whether neither 64 bits nor the parser can hold the number. */
static bool is_beyond(struct slice word, struct buf *out)
{
    json_error_t problem = {0};
    uint64_t large;
    json_t *number;

    if (slice_is(word, "NaN") || slice_is(word, "Infinity") || slice_is(word, "-Infinity"))
        return true;
    if (word.data[0] != '-' && (word.data[0] < '0' || word.data[0] > '9'))
        return false;
    int error = json_load(word, JSON_DECODE_ANY, &number, &problem);
    json_decref(number);
    if (error == MUSTER_ENOMEM)
        out->error = error;
    return error == MUSTER_EINVAL && json_error_code(&problem) == json_error_numeric_overflow &&
           !json_is_large((const char *)word.data, word.len, &large);
}

static size_t word_length(struct slice s)
{
    size_t len = 0;

    while (len < s.len && is_word(s.data[len]))
        len++;
    return len;
}

static void mend_word(struct mender *m)
{
    size_t len = word_length(m->left);
    bool quoted = is_beyond(slice_of(m->left.data, len), m->out);
    if (quoted)
        (void)buf_append(m->out, "\"", 1);
    copy(m, len);
    if (quoted)
        (void)buf_append(m->out, "\"", 1);
}

/* ---- arrays and objects ---- */

/* Returns the length of the array or object at the beginning of the text. */
static size_t nested_length(struct slice s)
{
    size_t at = 0, depth = 0;

    while (at < s.len) {
        uint8_t c = s.data[at];
        at = c == '"' ? json_string_end((const char *)s.data, s.len, at) : at + 1;
        depth += c == '[' || c == '{';
        if ((c == ']' || c == '}') && --depth == 0)
            break;
    }
    return at < s.len ? at : s.len;
}

static void nested_as_text(struct mender *m)
{
    const uint8_t *end = m->left.data + nested_length(m->left);

    (void)buf_append(m->out, "\"", 1);
    while (m->left.data < end) {
        if (*m->left.data == '"' || *m->left.data == '\\')
            (void)buf_append(m->out, "\\", 1);
        mend_character(m, true);
    }
    (void)buf_append(m->out, "\"", 1);
}

int json_repair(struct slice text, struct buf *out)
{
    struct mender m = {text, out, 0};

    while (m.left.len && !out->error) {
        uint8_t c = *m.left.data;
        bool opens = c == '[' || c == '{', closes = c == ']' || c == '}';

        if (opens && m.depth == VALUE_DEPTH_MAX) {
            nested_as_text(&m);
        } else if (c == '"') {
            mend_string(&m);
        } else if (is_word(c)) {
            mend_word(&m);
        } else {
            m.depth += opens;
            m.depth -= closes && m.depth;
            copy(&m, 1);
        }
    }
    return out->error;
}

int json_widen_big_ints(struct slice text, struct buf *out)
{
    struct mender m = {text, out, 0};

    while (m.left.len && !out->error) {
        size_t len = word_length(m.left);
        bool beyond = len >= INTEGER_BEYOND && is_beyond(slice_of(m.left.data, len), out);

        if (*m.left.data == '"')
            len = json_string_end((const char *)m.left.data, m.left.len, 0);
        copy(&m, len ? len : 1);
        if (beyond)
            (void)buf_append(out, "e0", 2);
    }
    return out->error;
}

bool json_is_open(struct slice text)
{
    size_t at = 0, depth = 0;

    while (at < text.len) {
        uint8_t c = text.data[at];
        at = c == '"' ? json_string_end((const char *)text.data, text.len, at) : at + 1;
        depth += c == '[' || c == '{';
        depth -= (c == ']' || c == '}') && depth;
    }
    return depth || at > text.len;
}
