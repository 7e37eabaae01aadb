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

struct change {
    enum table table;
    bool deletes;
    struct slice key, value;
};

/* Decodes the first change, and removes it from `changes`. */
static int take_change(struct slice *changes, struct change *ret)
{
    if (changes->len < HEAD_BYTES)
        return MUSTER_EDAMAGED;
    uint32_t head = slice_u32_at(*changes, 0), key_len = head >> 16;
    uint32_t value_len = slice_u32_at(*changes, 1);
    slice_skip(changes, HEAD_BYTES);
    if (!key_len || key_len > KEY_BYTES_MAX || changes->len < (uint64_t)key_len + value_len)
        return MUSTER_EDAMAGED;
    if ((head & 0xff) >= TABLE_COUNT && (head & 0xff) != WRITE_SET_NO_TABLE)
        return MUSTER_ENEWER;
    *ret = (struct change){.table = (enum table)(head & 0xff),
                           .deletes = head >> 8 & 1,
                           .key = slice_of(changes->data, key_len),
                           .value = slice_of(changes->data + key_len, value_len)};
    slice_skip(changes, (size_t)key_len + value_len);
    return 0;
}

static int apply_change(struct engine *to, const struct change *c)
{
    if (!c->deletes)
        return engine_put(to, c->table, c->key, c->value, PUT_SET);
    int error = engine_del(to, c->table, c->key);
    return error == MUSTER_ENOTFOUND ? 0 : error;
}

int write_set_apply(struct slice changes, struct engine *to)
{
    struct change change;
    int error = 0;
    while (changes.len && !error) {
        error = take_change(&changes, &change);
        if (!error && change.table < TABLE_COUNT)
            error = apply_change(to, &change);
    }
    return error;
}

bool write_set_shows_use(struct slice changes)
{
    struct change change;
    while (changes.len)
        if (take_change(&changes, &change) ||
            (change.table < TABLE_COUNT && !change.deletes && table_shows_use(change.table)))
            return true;
    return false;
}

struct slice write_set_last_value(struct slice changes, enum table table, struct slice key)
{
    struct change change;
    struct slice value = SLICE_EMPTY;
    while (take_change(&changes, &change) == 0)
        if (change.table == table && slice_eq(change.key, key))
            value = change.value;
    return value;
}
