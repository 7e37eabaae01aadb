/* write_set.c: encodes and applies write sets. Each change has: table (1 byte), 1 if it deletes (1
 * byte), length of the key (2 bytes) and of the value (4 bytes), key, value. Numbers are
 * little-endian. */
#include "broker/store/engine/write_set.h"

#define HEAD_BYTES 8

static int append_change(struct buf *b, enum table table, bool deletes, struct slice key,
                         struct slice value)
{
    uint8_t *at = buf_reserve(b, HEAD_BYTES + key.len + value.len);
    if (!at)
        return b->error;
    column_put_u32(at, 0, (uint32_t)table | (uint32_t)deletes << 8 | (uint32_t)key.len << 16);
    column_put_u32(at, 1, (uint32_t)value.len);
    if (key.len)
        memcpy(at + HEAD_BYTES, key.data, key.len);
    if (value.len)
        memcpy(at + HEAD_BYTES + key.len, value.data, value.len);
    b->len += HEAD_BYTES + key.len + value.len;
    return 0;
}

int write_set_put(struct buf *b, enum table table, struct slice key, struct slice value)
{
    return append_change(b, table, false, key, value);
}

int write_set_delete(struct buf *b, enum table table, struct slice key)
{
    return append_change(b, table, true, key, SLICE_EMPTY);
}

uint64_t write_set_count(struct slice changes)
{
    uint64_t count = 0;
    for (; changes.len; count++)
        slice_skip(&changes,
                   HEAD_BYTES + (slice_u32_at(changes, 0) >> 16) + slice_u32_at(changes, 1));
    return count;
}

static int apply_change(struct engine *to, uint32_t head, struct slice key, struct slice value)
{
    enum table table = (enum table)(head & 0xff);
    if (!(head >> 8 & 1))
        return engine_put(to, table, key, value, PUT_SET);
    int error = engine_del(to, table, key);
    return error == MUSTER_ENOTFOUND ? 0 : error;
}

int write_set_apply(struct slice changes, struct engine *to)
{
    int error = 0;
    while (changes.len && !error) {
        if (changes.len < HEAD_BYTES)
            return MUSTER_EDAMAGED;
        uint32_t head = slice_u32_at(changes, 0), key_len = head >> 16;
        uint32_t value_len = slice_u32_at(changes, 1);
        changes = slice_of(changes.data + HEAD_BYTES, changes.len - HEAD_BYTES);
        if (!key_len || key_len > KEY_BYTES_MAX || changes.len < (uint64_t)key_len + value_len)
            return MUSTER_EDAMAGED;
        if ((head & 0xff) >= TABLE_COUNT)
            return MUSTER_ENEWER;
        error = apply_change(to, head, slice_of(changes.data, key_len),
                             slice_of(changes.data + key_len, value_len));
        changes = slice_of(changes.data + key_len + value_len, changes.len - key_len - value_len);
    }
    return error;
}
