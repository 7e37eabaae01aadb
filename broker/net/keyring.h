/* keyring.h: who may connect: the keys file, and the table in which the sender of every message is
 * looked up. So when a key is removed from the file, its next message is refused.
 *
 * The file has one key per line: NAME ROLE PUBLIC-KEY [QUEUE-PATTERN...]. Several keys may have the
 * same name while one replaces the other. A table is for one thread. */
#ifndef BROKER_NET_KEYRING_H
#define BROKER_NET_KEYRING_H

#include "proto/base/err.h"
#include "proto/base/quota.h"
#include "proto/base/text/text.h"
#include "proto/model/access.h"

/* The broker's sockets, as bits. */
enum listener { LISTENER_BACKEND = 1, LISTENER_FRONTEND = 2, LISTENER_FEED = 4 };

enum role {
#define ROLE(symbol, name, listeners) AS_##symbol,
#include "broker/net/role.def"
    ROLE_COUNT
};

struct principal {
    char name[NAME_MAX_BYTES + 1];
    uint8_t roles;   /* 1 << enum role; all of them if no keys are used; 0: revoked */
    uint32_t number; /* unique in this process, 31 bits; 0: no keys are used */
    uint8_t public_key[32];
    struct access access;
    struct quota messages, refusals, orders; /* the last two: lines of the audit log */
    bool stays;                              /* in keyring_replace() */
};

struct keyring;

/* The sender on sockets that need no key. */
extern struct principal principal_anyone;

/* The role's name, for people. The key must be from the file. */
const char *principal_role(const struct principal *key);
/* Whether it may connect there at all. The feed has events of all queues, so it needs a key for all
 * of them. */
bool principal_may_connect(const struct principal *key, enum listener listener);

/* Reads a file of up to 64 MiB, which may have no keys. Returns MUSTER_EINVAL, MUSTER_EIO or
 * MUSTER_ENOMEM, with file, line and error in `why`. */
int keyring_read(const char *path, struct keyring **ret, char *why,
                 size_t why_size) MUSTER_MUSTCHECK;
void keyring_free(struct keyring **keys);
size_t keyring_count(const struct keyring *keys);
/* A checksum of the keys with their names and permissions, whatever their order in the file.
 * Brokers of different versions compare it, so it must never change. */
uint64_t keyring_digest(const struct keyring *keys);

/* Finds a key by its public key; NULL if it is not in the file. */
struct principal *keyring_find(const struct keyring *keys, const uint8_t public_key[32]);
/* Finds a key by the User-Id that the ZAP handler assigned to a connection; NULL if it is no longer
 * in the file. */
struct principal *keyring_of_user(const struct keyring *keys, const char *user_id);

/* Replaces the keys with a newer version, and frees *newer. Keys that are the same in both keep
 * their object. `gone` is called for each key that was removed or changed, before it is freed. */
void keyring_replace(struct keyring *keys, struct keyring **newer,
                     void (*gone)(void *user, struct principal *key), void *user);

#endif
