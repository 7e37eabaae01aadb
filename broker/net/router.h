/* router.h: a bound ROUTER socket. It converts connections to routes, returns received frames by
 * reference, sends frames without ever waiting, and counts what it drops and why.
 *
 * A message is the routing ID and one frame; anything else is dropped. A router is for one
 * thread. */
#ifndef BROKER_NET_ROUTER_H
#define BROKER_NET_ROUTER_H

#include "broker/net/keyring.h"
#include "proto/base/blob.h"
#include "proto/base/err.h"

struct router;
struct curve_identity;

enum router_count {
#define COUNT(symbol, name, about) ROUTER_##symbol,
#include "broker/net/router.def"
    ROUTER_COUNT_MAX
};

struct router_options {
    const char *endpoint; /* tcp:// (port may be *) or ipc:// */
    enum listener listener;
    /* The broker's key, and the accepted ones. Both are borrowed, or both NULL: no keys are
     * used. */
    const struct curve_identity *identity;
    const struct keyring *keys;
    size_t max_frame;  /* a peer that sends a larger frame is disconnected */
    size_t max_unsent; /* limit for large frames that are being sent, in bytes */
};

/* Binds the socket. Returns MUSTER_EIO with `why` (at least 256 bytes). `context` is a ZeroMQ
 * context, borrowed. */
int router_open(struct router **ret, void *context, const struct router_options *options, char *why,
                size_t why_size) MUSTER_MUSTCHECK;
/* linger_ms: how long frames may still be sent. All received frames must have been released. */
void router_close(struct router **router, int linger_ms);

/* The endpoint as bound, with the actual port. Valid as long as the router. */
const char *router_endpoint(const struct router *r);
/* The ZeroMQ socket, only for polling. */
void *router_socket(struct router *r);

/* Returns the next message, if there is one. The caller owns the only reference to the frame.
 * Routes are never 0. The sender is NULL if its key is not in the file. */
bool router_receive(struct router *r, uint64_t *ret_route, struct principal **ret_sender,
                    struct blob **ret_frame);
/* Returns the descriptor on which the latest message arrived, or -1 if libzmq does not say. Its
 * connection may have closed since. */
int router_source_fd(const struct router *r);
/* Whether the descriptor is on this router's port, and was not reused for something else. */
bool router_owns_fd(const struct router *r, int fd);
/* Sends a copy of a frame. Returns false, without sending anything, if the peer is gone or its
 * queue is full. */
bool router_send(struct router *r, uint64_t route, struct slice frame);

uint64_t router_counter(const struct router *r, enum router_count which);
const char *router_count_name(enum router_count which);
const char *router_count_about(enum router_count which);

#endif
