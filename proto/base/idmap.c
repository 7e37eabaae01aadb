/* idmap.c: the table from job IDs to pointers.
 *
 * An ID is counter << 8 | shard. Counters are consecutive when jobs arrive fast, and multiples of
 * 2^14 when they arrive slowly. So the table stores runs of 16 counters (256 bytes) together, and
 * spreads the runs by Fibonacci hashing, which distributes consecutive numbers evenly for any table
 * size. As the table is at most half full, runs rarely collide. */
#include "proto/base/map.h"

#include <stdlib.h>

#include "proto/base/err.h"

#define RUN_BITS  4
#define FIRST_CAP 64
#define GOLDEN    0x9E3779B97F4A7C15u

static size_t home(const struct idmap *m, uint64_t key)
{
    uint64_t counter = key >> 8;
    uint64_t run = (counter >> RUN_BITS) ^ (key & 0xff) << 52;
    unsigned bits = (unsigned)__builtin_ctzll(m->cap);
    size_t place = (size_t)(run * GOLDEN >> (64 - bits)), in_run = (1u << RUN_BITS) - 1;
    return (place & ~in_run) | (counter & in_run);
}

void idmap_init(struct idmap *m)
{
    *m = (struct idmap){NULL, 0, 0};
}

/* Frees the table, but not the values. */
void idmap_fini(struct idmap *m)
{
    free(m->entries);
    idmap_init(m);
}

/* Returns the slot of the key, or the free slot where it would go. There is always a free one. */
static size_t find(const struct idmap *m, uint64_t key)
{
    size_t at = home(m, key);
    while (m->entries[at].value && m->entries[at].key != key)
        at = (at + 1) & (m->cap - 1);
    return at;
}

/* The value, or NULL. */
void *idmap_get(const struct idmap *m, uint64_t key)
{
    return m->count ? m->entries[find(m, key)].value : NULL;
}

static size_t distance(const struct idmap *m, size_t at)
{
    return (at - home(m, m->entries[at].key)) & (m->cap - 1);
}

/* Adds a key that is not in the table. Entries are sorted by their home slots (Robin Hood hashing):
 * the new one goes before the first that is closer to its own home, and the ones after it move. */
static void insert(struct idmap *m, struct idmap_entry entry)
{
    size_t mask = m->cap - 1, at = home(m, entry.key), far = 0;
    while (m->entries[at].value) {
        size_t near = distance(m, at);
        if (near < far) {
            struct idmap_entry pushed = m->entries[at];
            m->entries[at] = entry;
            entry = pushed;
            far = near;
        }
        at = (at + 1) & mask;
        far++;
    }
    m->entries[at] = entry;
}

static int grow(struct idmap *m)
{
    struct idmap wider = {NULL, m->count, m->cap ? m->cap * 2 : FIRST_CAP};
    wider.entries = calloc(wider.cap, sizeof(*wider.entries));
    if (!wider.entries)
        return MUSTER_ENOMEM;
    for (size_t i = 0; i < m->cap; i++) {
        if (m->entries[i].value)
            insert(&wider, m->entries[i]);
    }
    free(m->entries);
    *m = wider;
    return 0;
}

int idmap_put(struct idmap *m, uint64_t key, void *value)
{
    if (m->count >= m->cap / 2) {
        int error = grow(m);
        if (error)
            return error;
    }
    struct idmap_entry *entry = &m->entries[find(m, key)];
    if (entry->value) {
        entry->value = value;
        return 0;
    }
    insert(m, (struct idmap_entry){key, value});
    m->count++;
    return 0;
}

/* Fills the gap at `hole` by moving back the following entries, up to one that is in its home slot,
 * as most are. So no tombstones are needed. */
static void close_hole(struct idmap *m, size_t hole)
{
    size_t mask = m->cap - 1;
    for (size_t at = (hole + 1) & mask; m->entries[at].value && distance(m, at) > 0;
         at = (at + 1) & mask) {
        m->entries[hole] = m->entries[at];
        hole = at;
    }
    m->entries[hole] = (struct idmap_entry){0, NULL};
}

void *idmap_remove(struct idmap *m, uint64_t key)
{
    if (!m->count)
        return NULL;
    size_t at = find(m, key);
    void *value = m->entries[at].value;
    if (value) {
        close_hole(m, at);
        m->count--;
    }
    return value;
}

/* `ret_key` may be NULL. */
void *idmap_next(const struct idmap *m, size_t *cursor, uint64_t *ret_key)
{
    while (*cursor < m->cap) {
        const struct idmap_entry *entry = &m->entries[(*cursor)++];
        if (entry->value) {
            if (ret_key)
                *ret_key = entry->key;
            return entry->value;
        }
    }
    return NULL;
}
