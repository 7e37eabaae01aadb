/* value_hash.c: hashes a msgpack value in one pass. The hashes of a map's pairs are added, so that
 * their order does not matter; those of an array's entries are chained. */
#include "broker/store/tables/value_hash.h"

#include <stdlib.h>

#include "proto/base/limits.h"
#include "proto/base/map.h"
#include "proto/base/wire_read.h"

#define FEW_PAIRS 32 /* the keys of larger maps are allocated and sorted */

/* These numbers are part of stored hashes, and must never change. */
enum tag {
    TAG_NIL = 1,
    TAG_BOOL = 2,
    TAG_UINT = 3,
    TAG_INT = 4,
    TAG_FLOAT = 5,
    TAG_STR = 6,
    TAG_BIN = 7,
    TAG_ARRAY = 8,
    TAG_MAP = 9,
    TAG_BYTES = 10
};

/* Mixes a word into a hash, with the steps of splitmix64. */
static uint64_t mix_hash(uint64_t hash, uint64_t word)
{
    hash = hash * 0x9E3779B97F4A7C15u + word;
    hash = (hash ^ (hash >> 30)) * 0xBF58476D1CE4E5B9u;
    hash = (hash ^ (hash >> 27)) * 0x94D049BB133111EBu;
    return hash ^ (hash >> 31);
}

/* A whole number counts as an integer: jsonb turns 1e2 into 100, and JavaScript 1.0 into 1. */
static uint64_t hash_float(double real)
{
    uint64_t bits;
    if (real >= 0 && real < 0x1p64 && (double)(uint64_t)real == real)
        return mix_hash(TAG_UINT, (uint64_t)real);
    if (real < 0 && real >= -0x1p63 && (double)(int64_t)real == real)
        return mix_hash(TAG_INT, (uint64_t)(int64_t)real);
    memcpy(&bits, &real, sizeof bits);
    return mix_hash(TAG_FLOAT, bits);
}

static int compare_hashes(const void *a, const void *b)
{
    uint64_t x = *(const uint64_t *)a, y = *(const uint64_t *)b;
    return (x > y) - (x < y);
}

/* May reorder `keys`, which are the hashes of a map's keys. */
static bool has_duplicate_keys(uint64_t *keys, uint32_t count)
{
    bool sorted = count > FEW_PAIRS;
    if (sorted)
        qsort(keys, count, sizeof *keys, compare_hashes);
    for (uint32_t i = 1; i < count; i++)
        for (uint32_t j = sorted ? i - 1 : 0; j < i; j++)
            if (keys[i] == keys[j])
                return true;
    return false;
}

static int hash_next_value(struct wire_reader *r, int depth, uint64_t *ret);

static int hash_array(struct wire_reader *r, uint32_t count, int depth, uint64_t *ret)
{
    int error = 0;
    *ret = mix_hash(TAG_ARRAY, count);
    for (uint32_t i = 0; i < count && !error; i++) {
        uint64_t entry = 0;
        error = hash_next_value(r, depth, &entry);
        *ret = mix_hash(*ret, entry);
    }
    return error;
}

/* If a key is repeated, the order decides which of its values a handler sees. */
static int hash_map(struct wire_reader *r, uint32_t count, int depth, uint64_t *ret)
{
    uint64_t few[FEW_PAIRS], sum = 0, chain = 0;
    uint64_t *keys = count > FEW_PAIRS ? calloc(count, sizeof *keys) : few;
    if (!keys)
        return MUSTER_ENOMEM;
    int error = 0;
    for (uint32_t i = 0; i < count && !error; i++) {
        uint64_t key = 0, value = 0;
        error = hash_next_value(r, depth, &key);
        if (!error)
            error = hash_next_value(r, depth, &value);
        uint64_t pair = mix_hash(key, value);
        keys[i] = key;
        sum += pair;
        chain = mix_hash(chain, pair);
    }
    if (!error)
        *ret = mix_hash(TAG_MAP, has_duplicate_keys(keys, count) ? chain : sum);
    if (keys != few)
        free(keys);
    return error;
}

static uint64_t hash_scalar(const struct wire_token *t)
{
    switch (t->kind) {
    case WIRE_BOOL:
        return mix_hash(TAG_BOOL, t->boolean);
    case WIRE_UINT:
        return mix_hash(TAG_UINT, t->uint);
    case WIRE_INT:
        return mix_hash(TAG_INT, (uint64_t)t->sint);
    case WIRE_FLOAT:
        return hash_float(t->real);
    case WIRE_STR:
        return mix_hash(TAG_STR, hash_bytes(t->bytes));
    case WIRE_BIN:
        return mix_hash(TAG_BIN, hash_bytes(t->bytes));
    default:
        return mix_hash(TAG_NIL, 0);
    }
}

/* `depth`: the number of arrays and maps around the value. */
static int hash_next_value(struct wire_reader *r, int depth, uint64_t *ret)
{
    struct wire_token t;
    int error = wire_read(r, &t);
    if (error)
        return error;
    if (t.kind != WIRE_ARRAY && t.kind != WIRE_MAP) {
        *ret = hash_scalar(&t);
        return 0;
    }
    if (depth == VALUE_DEPTH_MAX)
        return MUSTER_EPROTO;
    return t.kind == WIRE_MAP ? hash_map(r, t.count, depth + 1, ret)
                              : hash_array(r, t.count, depth + 1, ret);
}

int value_hash(struct slice value, uint64_t seed, uint64_t *ret)
{
    struct wire_reader r = {value};
    uint64_t hash = 0;
    int error = hash_next_value(&r, 0, &hash);
    if (error == MUSTER_ENOMEM)
        return error;
    *ret = mix_hash(seed, error || r.left.len ? mix_hash(TAG_BYTES, hash_bytes(value)) : hash);
    return 0;
}
