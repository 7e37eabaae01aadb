/* keys.h: the keys of all tables. Numbers are big-endian, so that they sort numerically. */
#ifndef BROKER_STORE_TABLES_KEYS_H
#define BROKER_STORE_TABLES_KEYS_H

#include "broker/store/engine/engine.h"
#include "proto/base/limits.h"

struct key {
    size_t len;
    uint8_t bytes[KEY_BYTES_MAX];
};

static inline struct slice key_slice(const struct key *k)
{
    return slice_of(k->bytes, k->len);
}

static inline void key_add_u8(struct key *k, uint8_t value)
{
    k->bytes[k->len++] = value;
}

static inline void key_add_u32(struct key *k, uint32_t value)
{
    for (int shift = 24; shift >= 0; shift -= 8)
        key_add_u8(k, (uint8_t)(value >> shift));
}

static inline void key_add_u64(struct key *k, uint64_t value)
{
    key_add_u32(k, (uint32_t)(value >> 32));
    key_add_u32(k, (uint32_t)value);
}

static inline void key_add_bytes(struct key *k, struct slice bytes)
{
    if (bytes.len)
        memcpy(k->bytes + k->len, bytes.data, bytes.len);
    k->len += bytes.len;
}

static inline void key_copy(struct key *to, struct slice from)
{
    to->len = 0;
    key_add_bytes(to, from);
}

/* The lowest key that follows `key`, which must be shorter than KEY_BYTES_MAX. */
static inline struct slice key_after(struct key *k, struct slice key)
{
    key_copy(k, key);
    key_add_u8(k, 0);
    return key_slice(k);
}

/* LANE, SCHEDULE, SCHEDULE_STATE, SCHEDULE_GONE */
static inline struct slice key_u32(struct key *k, uint32_t value)
{
    k->len = 0;
    key_add_u32(k, value);
    return key_slice(k);
}

/* JOB, PARKED, HISTORY */
static inline struct slice key_u64(struct key *k, uint64_t value)
{
    k->len = 0;
    key_add_u64(k, value);
    return key_slice(k);
}

/* DUE and PARKED_AT (time, id), ATTEMPT (id, number) */
static inline struct slice key_pair(struct key *k, uint64_t first, uint64_t second)
{
    k->len = 0;
    key_add_u64(k, first);
    key_add_u64(k, second);
    return key_slice(k);
}

/* STEP; the job's totals have the ID alone */
static inline struct slice key_step(struct key *k, uint64_t id, struct slice name)
{
    key_u64(k, id);
    key_add_bytes(k, name);
    return key_slice(k);
}

/* The name in a key of STEP, which has at least 8 bytes. */
static inline struct slice key_step_name(struct slice key)
{
    slice_skip(&key, sizeof(uint64_t));
    return key;
}

/* MARK */
static inline struct slice key_mark(struct key *k, uint32_t lane, uint8_t priority)
{
    k->len = 0;
    key_add_u32(k, lane);
    key_add_u8(k, priority);
    return key_slice(k);
}

#define KEY_LEDGER_BYTES 12

/* LEDGER */
static inline struct slice key_ledger(struct key *k, uint32_t schedule, uint64_t nominal_ms)
{
    key_u32(k, schedule);
    key_add_u64(k, nominal_ms);
    return key_slice(k);
}

#define KEY_READY_BYTES 13

/* READY */
static inline struct slice key_ready(struct key *k, uint32_t lane, uint8_t priority, uint64_t seq)
{
    key_mark(k, lane, priority);
    key_add_u64(k, seq);
    return key_slice(k);
}

/* WORKER, CLIENT */
static inline struct slice key_session(struct key *k, const uint8_t session[SESSION_ID_BYTES])
{
    k->len = 0;
    key_add_bytes(k, slice_of(session, SESSION_ID_BYTES));
    return key_slice(k);
}

/* SUBMITTED, DONE */
static inline struct slice key_numbered(struct key *k, const uint8_t session[SESSION_ID_BYTES],
                                        uint64_t number)
{
    key_session(k, session);
    key_add_u64(k, number);
    return key_slice(k);
}

/* CLIENT_USE */
static inline struct slice key_use(struct key *k, uint64_t hour,
                                   const uint8_t session[SESSION_ID_BYTES])
{
    key_u64(k, hour);
    key_add_bytes(k, slice_of(session, SESSION_ID_BYTES));
    return key_slice(k);
}

enum { DEFAULTS_OF_KIND = 'K', DEFAULTS_OF_QUEUE = 'Q' };

/* DEFAULTS */
static inline struct slice key_defaults(struct key *k, bool of_kind, struct slice name)
{
    k->len = 0;
    key_add_u8(k, of_kind ? DEFAULTS_OF_KIND : DEFAULTS_OF_QUEUE);
    key_add_bytes(k, name);
    return key_slice(k);
}

#define UNIQUE_KEY_MARK 1

/* KEY: a unique key. Begins like the idempotency key of a queue whose name nobody can have. */
static inline struct slice key_unique(struct key *k, uint32_t lane, struct slice key)
{
    k->len = 0;
    key_add_u8(k, UNIQUE_KEY_MARK);
    key_add_u8(k, 0);
    key_add_u32(k, lane);
    key_add_bytes(k, key);
    return key_slice(k);
}

static inline uint32_t key_u32_at(struct slice key, size_t offset)
{
    const uint8_t *p = key.data + offset;
    return (uint32_t)p[0] << 24 | (uint32_t)p[1] << 16 | (uint32_t)p[2] << 8 | (uint32_t)p[3];
}

static inline uint64_t key_u64_at(struct slice key, size_t offset)
{
    return (uint64_t)key_u32_at(key, offset) << 32 | key_u32_at(key, offset + 4);
}

static inline bool key_starts(struct slice key, const void *prefix, size_t len)
{
    return key.len >= len && memcmp(key.data, prefix, len) == 0;
}

#endif
