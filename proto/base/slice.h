/* slice.h: a borrowed range of bytes. It owns nothing; its creator defines how long it is valid. */
#ifndef PROTO_BASE_SLICE_H
#define PROTO_BASE_SLICE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

struct slice {
    const uint8_t *data; /* may be NULL when len is 0 */
    size_t len;          /* bytes */
};

#define SLICE_EMPTY ((struct slice){NULL, 0})
/* For printf: printf("%.*s", SLICE_FMT(s)). */
#define SLICE_FMT(s) (int)(s).len, ((s).len ? (const char *)(s).data : "")

static inline struct slice slice_of(const void *data, size_t len)
{
    return (struct slice){data, len};
}

static inline struct slice slice_str(const char *text)
{
    return (struct slice){(const uint8_t *)text, text ? strlen(text) : 0};
}

static inline void slice_skip(struct slice *s, size_t bytes)
{
    s->data += bytes;
    s->len -= bytes;
}

static inline bool slice_eq(struct slice a, struct slice b)
{
    return a.len == b.len && (a.len == 0 || memcmp(a.data, b.data, a.len) == 0);
}

static inline bool slice_is(struct slice a, const char *text)
{
    return slice_eq(a, slice_str(text));
}

/* Orders by bytes, as strcmp() does. */
static inline int slice_compare(struct slice a, struct slice b)
{
    size_t shorter = a.len < b.len ? a.len : b.len;
    int order = shorter ? memcmp(a.data, b.data, shorter) : 0;
    return order ? order : (a.len > b.len) - (a.len < b.len);
}

static inline bool slice_begins_with(struct slice text, struct slice start)
{
    return text.len >= start.len && slice_eq(slice_of(text.data, start.len), start);
}

/* A copy that ends with NUL and that the caller frees; NULL when out of memory. */
static inline char *slice_dup(struct slice s)
{
    char *copy = malloc(s.len + 1);
    if (!copy)
        return NULL;
    if (s.len)
        memcpy(copy, s.data, s.len);
    copy[s.len] = '\0';
    return copy;
}

/* Columns of a message are little-endian integers without alignment. */
static inline uint32_t slice_u32_at(struct slice s, size_t index)
{
    const uint8_t *p = s.data + index * 4;
    return (uint32_t)p[0] | (uint32_t)p[1] << 8 | (uint32_t)p[2] << 16 | (uint32_t)p[3] << 24;
}

static inline uint64_t slice_u64_at(struct slice s, size_t index)
{
    struct slice half = {s.data + index * 8, 8};
    return (uint64_t)slice_u32_at(half, 0) | (uint64_t)slice_u32_at(half, 1) << 32;
}

static inline void column_put_u32(uint8_t *column, size_t index, uint32_t value)
{
    for (unsigned byte = 0; byte < 4; byte++)
        column[index * 4 + byte] = (uint8_t)(value >> (8 * byte));
}

static inline void column_put_u64(uint8_t *column, size_t index, uint64_t value)
{
    column_put_u32(column, index * 2, (uint32_t)value);
    column_put_u32(column, index * 2 + 1, (uint32_t)(value >> 32));
}

/* Copies a text into memory of its own; data is NULL when out of memory. */
struct slice slice_copy(struct slice text);
void slice_free_copy(struct slice text);

#endif
