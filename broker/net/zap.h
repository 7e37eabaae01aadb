/* zap.h: decides who may connect, by answering ZeroMQ's request for each handshake
 * (https://rfc.zeromq.org/spec/27/). Nothing from the peer is accepted before that.
 *
 * There is one handler per context. Open it before binding any socket, and close it after all of
 * them. The broker's thread serves it between messages, so it needs no lock. */
#ifndef BROKER_NET_ZAP_H
#define BROKER_NET_ZAP_H

#include "broker/net/keyring.h"

struct zap;

/* A refused handshake. Repeated ones are reported less and less often (refusals.h). */
struct zap_refusal {
    enum listener listener;
    struct principal *key;   /* NULL: not in the file */
    struct slice public_key; /* 32 bytes, or empty if there is none */
    struct slice address;    /* of the peer; empty for ipc */
    const char *reason;      /* static */
    uint64_t times;          /* how often it was refused for this reason */
};
typedef void zap_refusal_fn(void *user, const struct zap_refusal *refusal);

/* Returns MUSTER_EIO or MUSTER_ENOMEM with `why`. All arguments are borrowed. */
int zap_open(struct zap **ret, void *context, const struct keyring *keys,
             zap_refusal_fn *on_refusal, void *user, char *why, size_t why_size) MUSTER_MUSTCHECK;
void zap_close(struct zap **zap);
/* The ZeroMQ socket, only for polling. */
void *zap_socket(struct zap *zap);
/* Answers up to `budget` handshakes; if `full`, with "try again later". */
void zap_serve(struct zap *zap, uint32_t budget, bool full);

/* The domain that identifies a socket to the handler. */
const char *zap_domain(enum listener listener);

#endif
