/* json_direct.c: converts ordinary JSON text to msgpack in one pass, without building a tree.
 *
 * It never reports an error. Each function returns false for text that is wrong or rare, and
 * jansson then reads all of it again. The bytes must be those that jansson's way gives, because
 * stored keys are hashes of them; tests/fuzz/fuzz_json.c compares the two. */
#include "proto/json/json_direct.h"

#include <math.h>
#include <stdlib.h>

#include "proto/base/limits.h"
#include "proto/base/map.h"
#include "proto/base/text/utf8.h"
#include "proto/wire/wire.h"

/* The most keys in all open objects together. It is low because each key is compared with those
 * before it. */
#define KEYS_MAX       256
#define INTEGER_DIGITS 19 /* more might overflow 64 bits */
#define EXACT_DIGITS   15 /* a double holds every integer of this length */
#define HEAD_MAX       5  /* bytes of msgpack in front of the entries of an array or map */

struct parser {
    struct slice left;
    struct buf *out;
    struct buf unescaped; /* the current string so far, if it has escapes */
    size_t key_count;
    uint64_t *key_hashes; /* of the keys in open objects; room for KEYS_MAX */
};

static bool skip_byte(struct parser *p, uint8_t byte)
{
    if (p->left.len == 0 || *p->left.data != byte)
        return false;
    slice_skip(&p->left, 1);
    return true;
}

static inline void skip_spaces(struct parser *p)
{
    static const bool is_space[256] = {[' '] = true, ['\t'] = true, ['\r'] = true, ['\n'] = true};
    while (p->left.len > 0 && is_space[*p->left.data])
        slice_skip(&p->left, 1);
}

/* Skips one of {}[],:" and the spaces in front of it. */
static bool skip_punctuation(struct parser *p, uint8_t sign)
{
    skip_spaces(p);
    return skip_byte(p, sign);
}

static bool skip_word(struct parser *p, const char *word)
{
    size_t len = strlen(word);
    if (p->left.len < len || memcmp(p->left.data, word, len) != 0)
        return false;
    slice_skip(&p->left, len);
    return true;
}

/* ---- strings ---- */

/* Parses \uXXXX, which is one unit of UTF-16. Returns 0 for anything else. */
static uint32_t parse_utf16_unit(struct parser *p)
{
    int32_t unit = json_parse_unicode_escape(p->left);
    if (unit < 0)
        return 0;
    slice_skip(&p->left, JSON_UNICODE_ESCAPE_BYTES);
    return (uint32_t)unit;
}

/* Returns the character that an escape stands for; 0 if it is wrong, or stands for NUL. */
static uint32_t parse_escape(struct parser *p)
{
    static const uint8_t named[256] = {['"'] = '"',  ['\\'] = '\\', ['/'] = '/',  ['b'] = '\b',
                                       ['f'] = '\f', ['n'] = '\n',  ['r'] = '\r', ['t'] = '\t'};
    uint8_t character = p->left.len >= 2 ? named[p->left.data[1]] : 0;
    if (character) {
        slice_skip(&p->left, 2);
        return character;
    }
    uint32_t first = parse_utf16_unit(p);
    if (first < 0xd800 || first >= 0xe000)
        return first;
    uint32_t second = parse_utf16_unit(p);
    bool pair = first < 0xdc00 && second >= 0xdc00 && second < 0xe000;
    return pair ? 0x10000 + ((first - 0xd800) << 10) + (second - 0xdc00) : 0;
}

/* Skips to the next quote or backslash, and returns the text before it. */
static bool read_unescaped_text(struct parser *p, struct slice *ret)
{
    const uint8_t *start = p->left.data;
    for (;;) {
        slice_skip(&p->left, json_unescaped_ascii_length(p->left));
        size_t length = p->left.len > 0 && *p->left.data >= 0x80 ? utf8_sequence(p->left) : 0;
        if (length == 0)
            break;
        slice_skip(&p->left, length);
    }
    *ret = slice_of(start, (size_t)(p->left.data - start));
    return p->left.len > 0 && (*p->left.data == '"' || *p->left.data == '\\');
}

/* Parses what follows an opening quote. *ret is valid until the next string. */
static bool parse_and_unescape_string(struct parser *p, struct slice *ret)
{
    p->unescaped.len = 0;
    while (read_unescaped_text(p, ret)) {
        bool ended = skip_byte(p, '"');
        if (ended && p->unescaped.len == 0)
            return true;
        (void)buf_append(&p->unescaped, ret->data, ret->len);
        if (ended) {
            *ret = buf_slice(&p->unescaped);
            return !p->unescaped.error;
        }
        uint32_t character = parse_escape(p);
        if (!character || utf8_append(&p->unescaped, character))
            return false;
    }
    return false;
}

/* ---- numbers ---- */

/* Appends the next digits to *value, which may wrap around. Returns how many there are. */
static size_t parse_digits(struct parser *p, uint64_t *value)
{
    size_t count = 0;
    for (; count < p->left.len && p->left.data[count] >= '0' && p->left.data[count] <= '9'; count++)
        *value = *value * 10 + (uint64_t)(p->left.data[count] - '0');
    slice_skip(&p->left, count);
    return count;
}

/* Converts the number from `start` to the parser's position, whose syntax is right. */
static bool convert_with_strtod(struct parser *p, const uint8_t *start)
{
    char text[40], *end;
    size_t len = (size_t)(p->left.data - start);
    if (len >= sizeof text)
        return false;
    memcpy(text, start, len);
    text[len] = '\0';
    double value = strtod(text, &end);
    wire_float(p->out, value);
    /* Strtod() stops early in a locale with a decimal comma. */
    return *end == '\0' && isfinite(value);
}

static bool convert_number(struct parser *p)
{
    const uint8_t *start = p->left.data;
    uint64_t digits = 0, exponent = 0;
    bool negative = skip_byte(p, '-');
    bool zero = skip_byte(p, '0'); /* no other digit may follow it */
    size_t whole = zero ? 1 : parse_digits(p, &digits);
    bool point = skip_byte(p, '.');
    size_t places = point ? parse_digits(p, &digits) : 0;
    if (whole == 0 || (point && places == 0))
        return false;
    if (skip_byte(p, 'e') || skip_byte(p, 'E')) {
        if (!skip_byte(p, '+'))
            (void)skip_byte(p, '-');
        return parse_digits(p, &exponent) > 0 && convert_with_strtod(p, start);
    }
    if (!point) {
        if (whole > INTEGER_DIGITS || digits > INT64_MAX)
            return false;
        wire_int(p->out, negative ? -(int64_t)digits : (int64_t)digits);
        return true;
    }
    if (whole + places > EXACT_DIGITS)
        return convert_with_strtod(p, start);
    /* Both operands are exact, so the division rounds as strtod() does. */
    double scale = negative ? -1 : 1;
    while (places-- > 0)
        scale *= 10;
    wire_float(p->out, (double)digits / scale);
    return true;
}

/* ---- arrays and objects ---- */

static bool convert_value(struct parser *p, int depth);

/* Converts a key, and skips its colon. `first` is the index in key_hashes of the object's first
 * key. A repeated hash returns false, and jansson then finds out whether the key is a duplicate. */
static bool convert_key(struct parser *p, size_t first)
{
    struct slice key;
    if (p->key_count == KEYS_MAX || !skip_punctuation(p, '"') ||
        !parse_and_unescape_string(p, &key))
        return false;
    uint64_t hash = hash_bytes(key);
    for (size_t i = first; i < p->key_count; i++)
        if (p->key_hashes[i] == hash)
            return false;
    p->key_hashes[p->key_count++] = hash;
    wire_str(p->out, key);
    return skip_punctuation(p, ':');
}

/* Moves the header of an array or map, which was appended at `end`, into the one byte that was left
 * for it at `at`. With 16 entries or more the header is longer, so the entries are moved, too. */
static void move_header_into_place(struct buf *out, size_t at, size_t end)
{
    uint8_t head[HEAD_MAX];
    size_t size = out->len - end;
    memcpy(head, out->data + end, size);
    if (size > 1)
        memmove(out->data + at + size, out->data + at + 1, end - at - 1);
    memcpy(out->data + at, head, size);
    out->len--;
}

/* Converts what follows an opening bracket or brace. */
static bool convert_array_or_object(struct parser *p, bool object, int depth)
{
    size_t head_at = p->out->len, first_key = p->key_count;
    uint32_t count = 0;
    if (depth == VALUE_DEPTH_MAX)
        return false;
    wire_nil(p->out);
    for (; !skip_punctuation(p, object ? '}' : ']'); count++) {
        if (count > 0 && !skip_byte(p, ','))
            return false;
        if ((object && !convert_key(p, first_key)) || !convert_value(p, depth + 1) || p->out->error)
            return false;
    }
    p->key_count = first_key;
    size_t end = p->out->len;
    if (object)
        wire_map(p->out, count);
    else
        wire_array(p->out, count);
    if (!p->out->error)
        move_header_into_place(p->out, head_at, end);
    return true;
}

static bool convert_value(struct parser *p, int depth)
{
    struct slice text;
    if (skip_punctuation(p, '"')) {
        if (!parse_and_unescape_string(p, &text))
            return false;
        wire_str(p->out, text);
    } else if (skip_byte(p, '{')) {
        return convert_array_or_object(p, true, depth);
    } else if (skip_byte(p, '[')) {
        return convert_array_or_object(p, false, depth);
    } else if (skip_word(p, "true")) {
        wire_bool(p->out, true);
    } else if (skip_word(p, "false")) {
        wire_bool(p->out, false);
    } else if (skip_word(p, "null")) {
        wire_nil(p->out);
    } else {
        return convert_number(p);
    }
    return true;
}

bool json_direct_to_msgpack(struct slice text, struct buf *out)
{
    uint64_t key_hashes[KEYS_MAX];
    struct parser p = {.left = text, .out = out, .key_hashes = key_hashes};
    size_t start = out->len;
    if (out->error || text.len == 0)
        return false;
    buf_init(&p.unescaped, text.len);
    bool converted = convert_value(&p, 0);
    buf_fini(&p.unescaped);
    skip_spaces(&p);
    if (converted && p.left.len == 0 && !out->error)
        return true;
    out->len = start;
    out->error = 0;
    return false;
}
