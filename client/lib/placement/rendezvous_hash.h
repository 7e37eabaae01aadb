/* rendezvous_hash.h: decides which of several brokers an idempotency key belongs to: the one with
 * the highest weight for that key (rendezvous hashing). So the order of the brokers does not
 * matter, and adding a broker moves only the keys that now belong to it. */
#ifndef CLIENT_LIB_PLACEMENT_RENDEZVOUS_HASH_H
#define CLIENT_LIB_PLACEMENT_RENDEZVOUS_HASH_H

#include "proto/base/slice.h"

/* Returns one hash for a queue and a key; it does not depend on the broker. */
uint64_t rendezvous_hash_queue_and_key(struct slice queue, struct slice key);
/* Returns a broker's weight for a rendezvous_hash_queue_and_key(). `endpoint` is the hash_bytes()
 * of its endpoint. The results must never change, because clients of all versions have to choose
 * the same broker. */
uint64_t rendezvous_endpoint_weight(uint64_t endpoint, uint64_t key);

#endif
