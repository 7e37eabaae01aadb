/* value_hash.h: hashes the meaning of a msgpack value, whichever way it is encoded. */
#ifndef BROKER_STORE_TABLES_VALUE_HASH_H
#define BROKER_STORE_TABLES_VALUE_HASH_H

#include "proto/base/err.h"
#include "proto/base/slice.h"

/* The hash does not depend on the order of a map's pairs, on the width of numbers and lengths, or
 * on whether a whole number is an integer or a float. In a map that repeats a key, the order does
 * matter. Invalid msgpack is hashed as bytes. Hashes are stored on disk, so the algorithm must
 * never change. Returns 0 or MUSTER_ENOMEM. */
int value_hash(struct slice value, uint64_t seed, uint64_t *ret) MUSTER_MUSTCHECK;

#endif
