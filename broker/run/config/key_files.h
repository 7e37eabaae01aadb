/* key_files.h: checks the files that `key` and `keys` name, and computes the digest by which the
 * brokers of a pair compare them. */
#ifndef BROKER_RUN_CONFIG_KEY_FILES_H
#define BROKER_RUN_CONFIG_KEY_FILES_H

#include "broker/net/keyring.h"
#include "broker/run/config/config.h"
#include "broker/store/serving_lease.h"
#include "proto/conn/curve.h"

/* Like keyring_read() for the file that `keys` names, but logs a warning if it has no keys. */
int key_files_read_keyring(const struct config *c, struct keyring **ret, char *why,
                           size_t why_size) MUSTER_MUSTCHECK;
/* The digest of keys that have been read. It is never one of the special DIGEST_* values. */
uint32_t key_files_digest(const struct curve_identity *identity, const struct keyring *keys);
/* Reads both files, and returns their digest, or DIGEST_NO_KEYS if none are set. Returns
 * DIGEST_MISCONFIGURED, with the reason in `why`, if one cannot be used. */
uint32_t key_files_check(const struct config *c, char *why, size_t why_size);

#endif
