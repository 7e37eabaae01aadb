/* json_direct.h: the quick way between JSON and msgpack, for ordinary values. Only for json*.c and
 * their tests. */
#ifndef PROTO_JSON_JSON_DIRECT_H
#define PROTO_JSON_JSON_DIRECT_H

#include "proto/base/buf.h"

/* Appends the same bytes as json_tree_to_msgpack(), and returns true. Returns false, with `out` as
 * before, if the text is wrong or unusual, or if the value does not fit. */
bool json_direct_to_msgpack(struct slice text, struct buf *out);
/* json_to_msgpack() by way of a jansson tree. It is slower, but handles every case. */
int json_tree_to_msgpack(struct slice text, struct buf *out, char *why, size_t why_size);

/* Returns how many bytes at the start of `text` are ASCII that needs no escape in a string. */
static inline size_t json_plain_length(struct slice text)
{
    const uint64_t ones = 0x0101010101010101u;
    size_t at = 0;
    for (; text.len - at >= 8; at += 8) {
        /* Subtracting from each byte sets its high bit if it was smaller. */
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
