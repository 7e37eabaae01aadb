/* rendezvous_hash.c: computes the weights with hash_bytes(). */
#include "client/lib/placement/rendezvous_hash.h"

#include <endian.h>

#include "proto/base/map.h"

static uint64_t hash_pair(uint64_t one, uint64_t other)
{
    const uint64_t both[] = {htole64(one), htole64(other)};
    return hash_bytes(slice_of(both, sizeof both));
}

uint64_t rendezvous_hash_queue_and_key(struct slice queue, struct slice key)
{
    return hash_pair(hash_bytes(queue), hash_bytes(key));
}

uint64_t rendezvous_endpoint_weight(uint64_t endpoint, uint64_t key)
{
    return hash_pair(endpoint, key);
}
