/* buf.h: a growing byte buffer with a maximum size. */
#ifndef PROTO_BASE_BUF_H
#define PROTO_BASE_BUF_H

#include <assert.h>

#include "proto/base/slice.h"

struct buf {
    uint8_t *data;
    size_t len; /* bytes used */
    size_t cap; /* bytes allocated */
    size_t max; /* maximum number of bytes */
    int error;  /* first error (MUSTER_EFULL, MUSTER_ENOMEM), kept until buf_reset; 0: none */
};

void buf_init(struct buf *b, size_t max);
void buf_fini(struct buf *b);
/* Empties the buffer and clears its error; keeps the memory. */
void buf_reset(struct buf *b);
/* The same, but frees the memory if it is more than `kept` bytes: one large value should not cost
 * memory for ever. */
void buf_clear(struct buf *b, size_t kept);
/* Makes room for `more` bytes and returns a pointer to it, or NULL (see b->error). Does not change
 * len. */
uint8_t *buf_reserve(struct buf *b, size_t more);
/* Whether `len` more bytes can be written without a call of buf_reserve(). */
static inline bool buf_has_room(const struct buf *b, size_t len)
{
    return !b->error && len < b->cap - b->len && b->cap <= b->max;
}
/* Copies `len` bytes to the end: all of them or none. Returns 0 or the buffer's error. It is inline
 * because encoders call it for single bytes. */
static inline int buf_append(struct buf *b, const void *data, size_t len)
{
    if (!buf_has_room(b, len) && !buf_reserve(b, len))
        return b->error;
    if (len == 0)
        return 0;
    assert(data);
    memcpy(b->data + b->len, data, len);
    b->len += len;
    return 0;
}
int buf_u32(struct buf *b, uint32_t value); /* little-endian */
int buf_u64(struct buf *b, uint64_t value);
int buf_printf(struct buf *b, const char *format, ...) __attribute__((format(printf, 2, 3)));
/* The content; valid until the buffer changes. */
static inline struct slice buf_slice(const struct buf *b)
{
    return slice_of(b->data, b->len);
}

#endif
