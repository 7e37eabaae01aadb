/* json_repair.c: repairs the text in one pass. Whether the rest is JSON is up to the parser. */
#include "proto/json/json_repair.h"

#include "proto/base/limits.h"
#include "proto/base/text/utf8.h"
#include "proto/json/json.h"
#include "proto/json/json_parse.h"
#include "proto/json/json_string.h"

#define BIG_INTEGER_DIGITS 19 /* shorter integers fit into 64 bits */

static const char replacement[] = "\xef\xbf\xbd"; /* U+FFFD */

struct repairer {
    struct slice left;
    struct buf *out;
    unsigned depth;
};

static void copy_bytes(struct repairer *r, size_t bytes)
{
    bytes = bytes < r->left.len ? bytes : r->left.len;
    (void)buf_append(r->out, r->left.data, bytes);
    slice_skip(&r->left, bytes);
}

static void write_replacement_character(struct repairer *r, size_t bytes)
{
    (void)buf_append(r->out, replacement, sizeof replacement - 1);
    slice_skip(&r->left, bytes);
}

/* ---- strings ---- */

static void repair_escape(struct repairer *r, bool in_key)
{
    struct slice rest = r->left;
    int32_t unit = json_parse_unicode_escape(rest), next = -1;

    if (unit >= 0) {
        slice_skip(&rest, JSON_UNICODE_ESCAPE_BYTES);
        next = json_parse_unicode_escape(rest);
    }

    if (unit >= 0xd800 && unit < 0xdc00 && next >= 0xdc00 && next < 0xe000)
        copy_bytes(r, 2 * JSON_UNICODE_ESCAPE_BYTES);
    else if ((unit >= 0xd800 && unit < 0xe000) || (unit == 0 && in_key))
        write_replacement_character(r, JSON_UNICODE_ESCAPE_BYTES);
    else
        copy_bytes(r, 2); /* the digits of a complete character are copied as plain text */
}

/* Copies a character inside quotes that is not an escape. A raw newline in an ordinary string
 * stays, so that the parser refuses such text as not being JSON. `escape_newline` is for a nested
 * value that is being turned into a string. */
static void repair_character(struct repairer *r, bool escape_newline)
{
    size_t bytes = utf8_sequence(r->left);
    uint8_t c = *r->left.data;

    if (!bytes) {
        write_replacement_character(r, 1);
    } else if (c < ' ' && (escape_newline || c != '\n')) {
        (void)buf_printf(r->out, "\\u%04x", c);
        slice_skip(&r->left, 1);
    } else {
        copy_bytes(r, bytes);
    }
}

static bool is_space(uint8_t c)
{
    return c == ' ' || c == '\t' || c == '\n' || c == '\r';
}

static void repair_string(struct repairer *r)
{
    size_t end = json_string_end((const char *)r->left.data, r->left.len, 0), after = end;
    const uint8_t *last;

    while (after < r->left.len && is_space(r->left.data[after]))
        after++;
    bool in_key = after < r->left.len && r->left.data[after] == ':';
    last = r->left.data + (end < r->left.len ? end : r->left.len) - 1;
    copy_bytes(r, 1);
    while (r->left.len && r->left.data < last) {
        if (*r->left.data == '\\')
            repair_escape(r, in_key);
        else
            repair_character(r, false);
    }
    copy_bytes(r, 1);
}

/* ---- numbers ---- */

static bool is_word_character(uint8_t c)
{
    return (c >= '0' && c <= '9') || (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || c == '+' ||
           c == '-' || c == '.';
}

/* Whether the word is an integer beyond 64 bits, a float beyond a double, NaN or Infinity. A lack
 * of memory is recorded in `out`. */
static bool is_number_out_of_range(struct slice word, struct buf *out)
{
    return slice_is(word, "NaN") || slice_is(word, "Infinity") || slice_is(word, "-Infinity") ||
           json_number_overflows(word, out);
}

size_t json_word_length(struct slice text)
{
    size_t len = 0;

    while (len < text.len && is_word_character(text.data[len]))
        len++;
    return len;
}

static void copy_word_quoting_overflow(struct repairer *r)
{
    size_t len = json_word_length(r->left);
    bool quoted = is_number_out_of_range(slice_of(r->left.data, len), r->out);
    if (quoted)
        (void)buf_append(r->out, "\"", 1);
    copy_bytes(r, len);
    if (quoted)
        (void)buf_append(r->out, "\"", 1);
}

/* ---- arrays and objects ---- */

/* Returns the length of the array or object at the beginning of the text. */
static size_t container_length(struct slice s)
{
    size_t at = 0, depth = 0;

    while (at < s.len) {
        uint8_t c = s.data[at];
        at = c == '"' ? json_string_end((const char *)s.data, s.len, at) : at + 1;
        if (c == '[' || c == '{')
            depth++;
        else if (c == ']' || c == '}')
            depth--;
        if (depth == 0)
            break;
    }
    return at < s.len ? at : s.len;
}

static void stringify_too_deep_value(struct repairer *r)
{
    const uint8_t *end = r->left.data + container_length(r->left);

    (void)buf_append(r->out, "\"", 1);
    while (r->left.data < end) {
        if (*r->left.data == '"' || *r->left.data == '\\')
            (void)buf_append(r->out, "\\", 1);
        repair_character(r, true);
    }
    (void)buf_append(r->out, "\"", 1);
}

int json_repair(struct slice text, struct buf *out)
{
    struct repairer r = {text, out, 0};

    while (r.left.len && !out->error) {
        uint8_t c = *r.left.data;
        bool opens = c == '[' || c == '{', closes = c == ']' || c == '}';

        if (opens && r.depth == VALUE_DEPTH_MAX) {
            stringify_too_deep_value(&r);
        } else if (c == '"') {
            repair_string(&r);
        } else if (is_word_character(c)) {
            copy_word_quoting_overflow(&r);
        } else {
            if (opens)
                r.depth++;
            else if (closes && r.depth)
                r.depth--;
            copy_bytes(&r, 1);
        }
    }
    return out->error;
}

int json_big_ints_to_floats(struct slice text, struct buf *out)
{
    struct repairer r = {text, out, 0};

    while (r.left.len && !out->error) {
        size_t len = json_word_length(r.left);
        bool out_of_range =
            len >= BIG_INTEGER_DIGITS && is_number_out_of_range(slice_of(r.left.data, len), out);

        if (*r.left.data == '"')
            len = json_string_end((const char *)r.left.data, r.left.len, 0);
        copy_bytes(&r, len ? len : 1);
        if (out_of_range)
            (void)buf_append(out, "e0", 2);
    }
    return out->error;
}

bool json_is_unterminated(struct slice text)
{
    size_t at = 0, depth = 0;

    while (at < text.len) {
        uint8_t c = text.data[at];
        at = c == '"' ? json_string_end((const char *)text.data, text.len, at) : at + 1;
        if (c == '[' || c == '{')
            depth++;
        else if ((c == ']' || c == '}') && depth)
            depth--;
    }
    return depth || at > text.len;
}
