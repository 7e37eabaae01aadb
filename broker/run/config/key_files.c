/* key_files.c: the digest of a broker's own key and of the keys that it accepts. */
#include "broker/run/config/key_files.h"

#include "broker/run/log.h"
#include "proto/base/compare.h"
#include "proto/base/map.h"

int key_files_read_keyring(const struct config *c, struct keyring **ret, char *why, size_t why_size)
{
    int error = keyring_read(c->keys, ret, why, why_size);
    if (!error && !keyring_count(*ret))
        log_write(
            LEVEL_WARN,
            "there are no keys, so nobody can connect; add the line that `muster keygen NAME` "
            "prints, and reload",
            LOG_FIELDS(log_text("keys", c->keys)));
    return error;
}

/* Uses only public keys, since every user of the database can see the digest. */
uint32_t key_files_digest(const struct curve_identity *identity, const struct keyring *keys)
{
    uint64_t own = hash_bytes(slice_of(identity->public_key, sizeof identity->public_key));
    uint64_t digest = (own + keyring_digest(keys)) >> 32;
    return (uint32_t)max_u64(digest, DIGEST_NO_KEYS + 1);
}

uint32_t key_files_check(const struct config *c, char *why, size_t why_size)
{
    struct curve_identity identity;
    struct keyring *keys = NULL;
    if (!c->key)
        return DIGEST_NO_KEYS;
    int error = curve_read(c->key, &identity, why, why_size);
    if (!error)
        error = key_files_read_keyring(c, &keys, why, why_size);
    uint32_t digest = error ? DIGEST_MISCONFIGURED : key_files_digest(&identity, keys);
    explicit_bzero(&identity, sizeof identity);
    keyring_free(&keys);
    return digest;
}
