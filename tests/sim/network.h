/* network.h: connections as TCP has them: frames arrive whole and in order, at any later time, or
 * the connection ends. It defines conn.h for peers and router.h for brokers. */
#ifndef TESTS_SIM_NETWORK_H
#define TESTS_SIM_NETWORK_H

#include "proto/base/blob.h"
#include "tests/sim/world.h"

struct connection {
    uint64_t route;
    unsigned side;                 /* enum side */
    struct process *peer, *broker; /* NULL once that end is gone */
    uint64_t peer_number;
    uint64_t up_ms, down_ms; /* nothing arrives before, at the broker and at the peer */
    uint64_t made_ms;        /* when the peer learns that it stands; NEVER: it has, or will not */
    uint64_t broken_ms;      /* when the peer learns that it does not */
    uint64_t closed_ms;      /* when the broker does */
    uint64_t full_until_ms;  /* the broker's socket takes nothing for it */
};

struct frame {
    struct list link;
    struct connection *connection;
    uint64_t arrival_ms;
    enum msg_type type;
    struct blob *blob;
};

/* One side of a broker. */
struct router {
    struct process *broker;
    unsigned side; /* enum side */
};

/* When something arrives next at the process. */
uint64_t network_next_ms(const struct process *p);
/* The number of the process that has made the connection; 0 for the route 0. */
uint64_t network_peer(uint64_t route);
/* Both ends lose the connection, and some of what is on its way. */
void network_reset(struct connection *c);
/* The process has ended. Its peers may learn of it late, as when its machine is gone. */
void network_leave(struct process *p);
void network_fini(void);

#endif
