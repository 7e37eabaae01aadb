/* conn.h: a connection to a broker, used by workers, clients and monitors. It looks up the
 * addresses of the endpoint, tries each of them with each possible key of the broker, and explains
 * why none works. The address that worked last is tried first, unless the user closed that
 * connection: then the broker there does not serve, but the next address may.
 *
 * libzmq neither looks up names nor reconnects here: every try uses a new socket, so that nothing
 * queued for an earlier one arrives late. Only one thread may use a connection. Times are monotonic
 * milliseconds. */
#ifndef PROTO_CONN_CONN_H
#define PROTO_CONN_CONN_H

#include <zmq.h>

#include "proto/base/slice.h"
#include "proto/conn/curve.h"
#include "proto/conn/dns_lookup.h"
#include "proto/conn/handshake.h"
#include "proto/conn/inflow.h"

#define CONN_ITEMS 2 /* maximum number of items to poll */

enum conn_event {
    CONN_NOTHING,
    CONN_UP,  /* connected: messages sent from now on arrive, unless the connection breaks */
    CONN_DOWN /* the connection broke, or cannot be made now; open it again when you like */
};

/* Why there is no connection. A later value is more informative, and replaces an earlier one. */
enum conn_trouble {
    CONN_NO_ERROR,
    CONN_BROKEN,      /* the connection was lost */
    CONN_DNS_FAILED,  /* the host name is unknown, or no name server answers */
    CONN_UNREACHABLE, /* nobody answers */
    CONN_SILENT,      /* somebody accepts the connection, but says nothing */
    CONN_HANDSHAKE,   /* somebody answers, with other keys */
    CONN_STRANGER,    /* the broker has no keys, and refuses this user */
    CONN_DENIED       /* the broker answers, and refuses this key */
};

struct conn {
    void *zmq;                        /* the context; borrowed */
    const char *endpoint;             /* borrowed */
    const struct curve_client *curve; /* borrowed; NULL: without keys */
    int type;                         /* ZMQ_DEALER, ZMQ_SUB */
    void *socket;                     /* NULL while closed, or while looking up a name */
    enum conn_trouble trouble;
    char why[512];        /* the error, for people */
    struct inflow inflow; /* of the current connection; the user reports messages and checks it */

    struct handshake_watch watch;
    bool opening, resolving;    /* conn_open() was just called; waiting for a lookup */
    bool reached, up;           /* TCP is connected; the handshake is done */
    struct dns_lookup *lookup;  /* in progress, possibly since an earlier try */
    struct addresses addresses; /* from the latest lookup */
    char last[ADDRESS_BYTES];   /* the address that worked last */
    bool closed_while_up;       /* the user closed the connection to `last` while it worked */
    size_t at;                  /* index of the address being tried */
    size_t key, keys_tried;     /* index of the current server key; how many were tried */
    unsigned failures;          /* consecutive tries without a connection */
    uint64_t due_ms;            /* when the try or lookup times out */
};

void conn_init(struct conn *c, void *zmq, int type, const char *endpoint,
               const struct curve_client *curve);
/* Starts connecting, and closes an existing connection. conn_step() then returns CONN_UP or
 * CONN_DOWN, and later CONN_DOWN when a connection is lost. */
void conn_open(struct conn *c, uint64_t now);
/* Call this when an item of conn_fill_poll_items() is ready, and at conn_deadline(). Read received
 * messages first, since they arrived before the connection broke. */
enum conn_event conn_step(struct conn *c, uint64_t now);
/* Returns when conn_step() must be called even if no item is ready; UINT64_MAX: never. */
uint64_t conn_deadline(const struct conn *c);
/* Fills in up to CONN_ITEMS items and returns their number. */
int conn_fill_poll_items(const struct conn *c, zmq_pollitem_t *items);
/* Closes the socket without blocking. Queued messages may still be sent for `linger_ms`. */
void conn_close(struct conn *c, int linger_ms);
/* Like conn_close(), and also abandons a lookup in progress. */
void conn_fini(struct conn *c, int linger_ms);

/* Queues a frame without blocking. Returns false if there is no connection, or if the socket
 * refuses the frame, in which case the connection is as good as lost. */
bool conn_send(struct conn *c, struct slice frame);

#endif
