/* curvezmq.h: the client's half of CurveZMQ (https://rfc.zeromq.org/spec/26/) for one connection:
 * commands in and out, without their frames. Needs libsodium. */
#ifndef TESTS_BENCH_CURVEZMQ_H
#define TESTS_BENCH_CURVEZMQ_H

#include "proto/base/buf.h"
#include "proto/conn/curve.h"

#define CURVEZMQ_HELLO_BYTES    200
#define CURVEZMQ_INITIATE_BYTES 257 /* without metadata */
#define CURVEZMQ_SEAL_BYTES     33  /* by which MESSAGE is longer than what it carries */

/* Of the bits that lie beside a payload. */
#define CURVEZMQ_MORE    1
#define CURVEZMQ_COMMAND 2

struct curvezmq {
    const struct curve_client *keys;
    uint8_t own_public[CURVE_KEY_BYTES], own_secret[CURVE_KEY_BYTES]; /* of this connection */
    uint8_t shared[CURVE_KEY_BYTES]; /* with the server's long-term key until WELCOME */
    uint64_t sent, received;         /* numbers of the last commands */
};

/* Appends HELLO, with new keys for the connection; `keys` are borrowed for its life. False: no
 * memory, or a key of the server that is none. */
bool curvezmq_hello(struct curvezmq *c, const struct curve_client *keys, struct buf *out);
/* Answers WELCOME by appending INITIATE; the metadata are ZMTP's. False: it is none, or not from
 * that server. */
bool curvezmq_initiate(struct curvezmq *c, struct slice welcome, struct slice metadata,
                       struct buf *out);
/* READY came. False: it is none. */
bool curvezmq_ready(struct curvezmq *c, struct slice ready);

/* Writes MESSAGE: plain.len + CURVEZMQ_SEAL_BYTES bytes. */
void curvezmq_seal(struct curvezmq *c, uint8_t bits, struct slice plain, uint8_t *ret_message);
/* Opens MESSAGE where it lies; *ret_plain is a part of it. False: it is none, or was changed,
 * repeated or reordered. */
bool curvezmq_open(struct curvezmq *c, uint8_t *message, size_t len, uint8_t *ret_bits,
                   struct slice *ret_plain);

#endif
