/* curve.h: keys for CURVE, the encryption and authentication of ZeroMQ connections
 * (https://rfc.zeromq.org/spec/26/), in files and as socket options.
 *
 * A key has 32 bytes. People see 64 hex digits, which need no quotes in shells and files. A secret
 * key file has one line, NAME PUBLIC SECRET, and only its owner (and group) may be able to read
 * it. */
#ifndef PROTO_CONN_CURVE_H
#define PROTO_CONN_CURVE_H

#include "proto/base/err.h"
#include "proto/base/text/text.h"

#define CURVE_KEY_BYTES  32
#define CURVE_TEXT_BYTES 65 /* 64 digits and NUL */

/* One holder of a key. */
struct curve_identity {
    char name[NAME_MAX_BYTES + 1];
    uint8_t public_key[CURVE_KEY_BYTES], secret_key[CURVE_KEY_BYTES];
};

#define CURVE_SERVER_KEYS 8

/* What a socket needs to connect. The broker has one of these keys: while its key is being changed,
 * its peers know both. */
struct curve_client {
    struct curve_identity own;
    uint8_t server_keys[CURVE_SERVER_KEYS][CURVE_KEY_BYTES];
    size_t server_count;
};

void curve_format(const uint8_t key[CURVE_KEY_BYTES], char out[CURVE_TEXT_BYTES]);
/* 64 hex digits: 0 or MUSTER_EINVAL. */
int curve_parse(struct slice text, uint8_t ret[CURVE_KEY_BYTES]) MUSTER_MUSTCHECK;

/* Creates a new key pair. The name must be valid. MUSTER_EIO: this ZeroMQ was built without
 * CURVE. */
int curve_make(const char *name, struct curve_identity *ret) MUSTER_MUSTCHECK;
/* Whether a setting that should name a file may hold a key instead, even a damaged one. Such a
 * value must not be printed, or put on a command line. */
bool curve_may_be_key_text(const char *value);
/* Writes a new secret key file with mode 0600, and syncs it. Returns MUSTER_EIO with `why`. */
int curve_write(const char *path, const struct curve_identity *identity, char *why,
                size_t why_size) MUSTER_MUSTCHECK;
/* Reads one. Returns MUSTER_EIO, or MUSTER_EINVAL (others can read it, or it is not a key file),
 * with `why`. */
int curve_read(const char *path, struct curve_identity *ret, char *why,
               size_t why_size) MUSTER_MUSTCHECK;

/* Reads the settings of a client or worker: its secret key file, and the broker's public key as 64
 * hex digits, several of these separated by commas, or a file with one per line. NULL: those in
 * MUSTER_KEY, which may also hold the text of the file, and MUSTER_SERVER_KEY. *ret_given is false
 * if there is neither; connections are then not encrypted. Returns MUSTER_EINVAL or MUSTER_EIO with
 * `why`; one without the other is an error. */
int curve_client_read(const char *key, const char *server_key, struct curve_client *ret,
                      bool *ret_given, char *why, size_t why_size) MUSTER_MUSTCHECK;

/* Call this before the socket connects. The broker must have the server key with this index.
 * Returns 0 or MUSTER_EIO. */
int curve_connect(void *socket, const struct curve_client *client, size_t server) MUSTER_MUSTCHECK;
/* Call this before the socket binds. Then peers are accepted only if the context's ZAP handler
 * allows it, which gets `domain`. Returns 0 or MUSTER_EIO. */
int curve_bind(void *socket, const struct curve_identity *server,
               const char *domain) MUSTER_MUSTCHECK;

#endif
