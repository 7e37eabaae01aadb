/* json_keys.c: finds repeated keys with a hash table. The table is built when the object has ended,
 * so it never grows, and it needs only six bytes for each key, a sixth of what a strmap does. */
#include "proto/json/json_keys.h"

#include <stdlib.h>
#include <sys/random.h>

#include "proto/base/rng.h"
#include "proto/base/wire_read.h"

#define FEW_KEYS  16 /* comparing all pairs of them is faster than a table */
#define SOME_KEYS 64 /* their table needs no random seed, since collisions cost little */
#define DROPPED   UINT32_MAX

struct table {
    /* A slot is 0, or has a member's index plus one in the bits of `index_mask`. Its other bits are
     * from the hash, which saves most comparisons of keys. */
    uint32_t *slots;
    size_t size;
    uint32_t index_mask;
    uint64_t seed;
};

static struct slice member_bytes(const struct json_members *m, uint32_t index)
{
    size_t end = index + 1 < m->count ? m->starts[index + 1] : m->out->len;
    return slice_of(m->out->data + m->starts[index], end - m->starts[index]);
}

static struct slice member_key(const struct json_members *m, uint32_t index)
{
    struct wire_reader r = {member_bytes(m, index)};
    struct wire_token key;
    return wire_read(&r, &key) ? SLICE_EMPTY : key.bytes;
}

/* Multilinear hashing: each four bytes are multiplied by a random number of their own. Unlike with
 * hash_bytes(), a sender who does not know the seed cannot choose keys that collide. */
static uint64_t hash_key(struct slice key, uint64_t seed)
{
    struct rng factors = {seed}, sum = {0};
    uint32_t word = 0;
    for (; key.len >= sizeof word; slice_skip(&key, sizeof word)) {
        memcpy(&word, key.data, sizeof word);
        sum.state += rng_u64(&factors) * word;
    }
    for (word = 0; key.len > 0; slice_skip(&key, 1))
        word = word << 8 | *key.data;
    sum.state += rng_u64(&factors) * word;
    return rng_u64(&sum);
}

/* Returns the index of the first member with the same key, which is `index` for a new key. */
static uint32_t find_or_add(struct table *t, const struct json_members *m, uint32_t index)
{
    struct slice key = member_key(m, index);
    uint64_t hash = hash_key(key, t->seed);
    uint32_t tag = (uint32_t)hash & ~t->index_mask;
    size_t at = (size_t)((hash >> 32) * t->size >> 32);
    for (; t->slots[at]; at = at + 1 < t->size ? at + 1 : 0) {
        uint32_t other = (t->slots[at] & t->index_mask) - 1;
        if ((t->slots[at] & ~t->index_mask) == tag && slice_eq(member_key(m, other), key))
            return other;
    }
    t->slots[at] = tag | (index + 1);
    return index;
}

/* Without `sources`, returns at the first repeated key. Otherwise, sets each member's source to the
 * member that belongs in its place, or to DROPPED. */
static uint32_t look_up_keys(const struct json_members *m, uint32_t *sources)
{
    struct table t = {.size = (size_t)m->count * 3 / 2 + 1,
                      .index_mask = UINT32_MAX >> __builtin_clz(m->count)};
    uint32_t repeated = 0;
    if (m->count > SOME_KEYS)
        (void)!getrandom(&t.seed, sizeof t.seed, GRND_NONBLOCK);
    t.slots = calloc(t.size, sizeof *t.slots);
    if (!t.slots)
        m->out->error = MUSTER_ENOMEM;
    for (uint32_t i = 0; t.slots && i < m->count && !repeated; i++) {
        uint32_t first = find_or_add(&t, m, i);
        if (sources) {
            sources[i] = DROPPED;
            sources[first] = i;
        } else if (first != i) {
            repeated = i;
        }
    }
    free(t.slots);
    return repeated;
}

uint32_t json_find_repeated_key(const struct json_members *m)
{
    struct slice keys[FEW_KEYS];
    if (m->count > FEW_KEYS)
        return look_up_keys(m, NULL);
    for (uint32_t i = 0; i < m->count; i++) {
        keys[i] = member_key(m, i);
        for (uint32_t earlier = 0; earlier < i; earlier++)
            if (slice_eq(keys[earlier], keys[i]))
                return i;
    }
    return 0;
}

uint32_t json_merge_repeated_keys(const struct json_members *m)
{
    uint32_t *sources = calloc(m->count, sizeof *sources), kept = 0;
    struct buf merged;
    buf_init(&merged, m->out->len);
    if (sources)
        (void)look_up_keys(m, sources);
    for (uint32_t i = 0; sources && !m->out->error && i < m->count; i++) {
        if (sources[i] == DROPPED)
            continue;
        struct slice member = member_bytes(m, sources[i]);
        (void)buf_append(&merged, member.data, member.len);
        kept++;
    }
    if (!sources || merged.error)
        m->out->error = MUSTER_ENOMEM;
    m->out->len = m->starts[0];
    (void)buf_append(m->out, merged.data, merged.len);
    buf_fini(&merged);
    free(sources);
    return kept;
}
