/* map.h: hash tables with open addressing and linear probing. They own neither keys nor values.
 * idmap maps 64-bit numbers (job IDs, which stay next to each other, so that a batch touches few
 * cache lines), strmap maps byte strings. */
#ifndef PROTO_BASE_MAP_H
#define PROTO_BASE_MAP_H

#include "proto/base/slice.h"

struct idmap {
    struct idmap_entry {
        uint64_t key;
        void *value; /* NULL: free */
    } * entries;
    size_t count, cap; /* cap is a power of two, or 0 */
};

void idmap_init(struct idmap *m);
void idmap_fini(struct idmap *m);
void *idmap_get(const struct idmap *m, uint64_t key);
/* Sets or replaces a value, which must not be NULL. Returns 0 or MUSTER_ENOMEM. */
int idmap_put(struct idmap *m, uint64_t key, void *value);
/* Returns the removed value, or NULL. */
void *idmap_remove(struct idmap *m, uint64_t key);
/* Iterates over all entries: start with *cursor = 0; returns NULL at the end. Meanwhile, only
 * values may change. */
void *idmap_next(const struct idmap *m, size_t *cursor, uint64_t *ret_key);

struct strmap {
    struct strmap_entry {
        struct slice key; /* borrowed; must live as long as the value */
        uint64_t hash;
        void *value;
    } * entries;
    size_t count, cap;
};

void strmap_init(struct strmap *m);
void strmap_fini(struct strmap *m);
void *strmap_get(const struct strmap *m, struct slice key);
int strmap_put(struct strmap *m, struct slice key, void *value);
void *strmap_remove(struct strmap *m, struct slice key);
void *strmap_next(const struct strmap *m, size_t *cursor);

uint64_t hash_bytes(struct slice bytes); /* never changes, since results are on disk */

#endif
