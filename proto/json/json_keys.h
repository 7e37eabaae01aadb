/* json_keys.h: finds repeated keys in an object that has been converted. Only for json*.c. */
#ifndef PROTO_JSON_JSON_KEYS_H
#define PROTO_JSON_JSON_KEYS_H

#include "proto/base/buf.h"

/* The pairs of a msgpack map, which are the last thing in `out`. Both functions below record a lack
 * of memory in `out`. */
struct json_members {
    struct buf *out;
    const uint32_t *starts; /* the offset of each key in `out` */
    uint32_t count;         /* at least 1 */
};

/* Returns the index of the first member that repeats a key, or 0 if there is none. */
uint32_t json_find_repeated_key(const struct json_members *m);
/* Leaves one member for each key, in the place of its first use and with its last value. Returns
 * how many are left. */
uint32_t json_merge_repeated_keys(const struct json_members *m);

#endif
