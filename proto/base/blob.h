/* blob.h: bytes with a reference count. The count is not atomic: only one thread changes it. Others
 * may read while a reference is held for them. */
#ifndef PROTO_BASE_BLOB_H
#define PROTO_BASE_BLOB_H

#include "proto/base/slice.h"

struct blob {
    uint32_t refs;
    uint32_t cached; /* how many of them a cache holds, so that it can count the bytes once */
    struct slice bytes;
    void (*release)(struct blob *); /* frees the blob itself and what bytes point to */
};

/* A copy of `bytes` with one reference; NULL when out of memory. */
struct blob *blob_copy(struct slice bytes);
/* Memory for `size` bytes, to be filled through blob_bytes(), with one reference; NULL when out of
 * memory. */
struct blob *blob_alloc(size_t size);

static inline uint8_t *blob_bytes(struct blob *b)
{
    return (uint8_t *)(uintptr_t)b->bytes.data;
}

static inline struct blob *blob_ref(struct blob *b)
{
    if (b)
        b->refs++;
    return b;
}

static inline void blob_unref(struct blob *b)
{
    if (b && --b->refs == 0)
        b->release(b);
}

#endif
