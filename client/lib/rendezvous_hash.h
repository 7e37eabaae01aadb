/* rendezvous_hash.h: which of several brokers an idempotency key belongs to: the one with the
 * highest weight for it (rendezvous hashing). So the order of the brokers does not matter, and a
 * broker that is added takes only what is its own from now on. */
#ifndef CLIENT_LIB_RENDEZVOUS_HASH_H
#define CLIENT_LIB_RENDEZVOUS_HASH_H

#include "proto/base/slice.h"

/* Returns one hash for a queue and a key; it does not depend on the broker. */
uint64_t rendezvous_key(struct slice queue, struct slice key);
/* Of a broker, by the hash_bytes() of its endpoint, for a rendezvous_key(). All clients of all
 * versions have to choose alike: the results never change. */
uint64_t rendezvous_weight(uint64_t endpoint, uint64_t key);

#endif
