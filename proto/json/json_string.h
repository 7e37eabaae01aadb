/* json_string.h: reads parts of JSON strings. Only for json*.c and their tests. */
#ifndef PROTO_JSON_JSON_STRING_H
#define PROTO_JSON_JSON_STRING_H

#include "proto/base/slice.h"
#include "proto/base/text/text.h"
#include "proto/base/wire_read.h"

#define JSON_UNICODE_ESCAPE_BYTES 6u /* \uXXXX */
/* Most strings are shorter than this, and need no escape. This many bytes are copied for each of
 * them, since a memcpy() of a fixed size needs no call. */
#define JSON_SHORT_BYTES (WIRE_FIXSTR_MAX + 1)

/* Returns the UTF-16 unit of the \uXXXX at the start of `text`, or -1 if there is none. */
static inline int32_t json_parse_unicode_escape(struct slice text)
{
    int32_t unit = 0;
    if (text.len < JSON_UNICODE_ESCAPE_BYTES || memcmp(text.data, "\\u", 2) != 0)
        return -1;
    for (size_t i = 2; i < JSON_UNICODE_ESCAPE_BYTES; i++) {
        int digit = hex_digit_value(text.data[i]);
        if (digit < 0)
            return -1;
        unit = unit * 16 + digit;
    }
    return unit;
}

/* Returns how many bytes at the start of `text` are ASCII that needs no escape in a string. */
static inline size_t json_unescaped_ascii_length(struct slice text)
{
    const uint64_t ones = 0x0101010101010101u;
    size_t at = 0;
    for (; text.len - at >= 8; at += 8) {
        /* This tests eight bytes at once. A subtraction sets a byte's high bit if the byte was
         * smaller than what is subtracted. */
        uint64_t word = slice_u64_at(slice_of(text.data + at, 8), 0);
        uint64_t control = word - ones * 0x20;
        uint64_t quote = (word ^ ones * '"') - ones, backslash = (word ^ ones * '\\') - ones;
        uint64_t special = (word | control | quote | backslash) & ones * 0x80;
        if (special)
            return at + (size_t)__builtin_ctzll(special) / 8;
    }
    while (at < text.len && text.data[at] >= 0x20 && text.data[at] < 0x80 && text.data[at] != '"' &&
           text.data[at] != '\\')
        at++;
    return at;
}

#endif
