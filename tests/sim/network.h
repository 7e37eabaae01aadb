/* network.h: connections as TCP has them: frames arrive in order, at any later time, or
 * the connection ends. network.c implements conn.h for peers and router.h for brokers. */
#ifndef TESTS_SIM_NETWORK_H
#define TESTS_SIM_NETWORK_H

#include "proto/base/blob.h"
#include "tests/sim/world.h"

/* One direction of a connection. */
struct stream {
    struct list link;              /* in the bottleneck's list, while there are frames */
    struct list frames;            /* those that have not passed the bottleneck yet */
    struct bottleneck *bottleneck; /* NULL: frames go straight to the receiver's inbox */
    const uint64_t *cut_until_ms;  /* the end of the peer's partition in this direction */
    uint64_t received;             /* bytes, as the receiver's kernel counts them */
};

struct connection {
    uint64_t route;
    unsigned side;                 /* enum side */
    struct process *peer, *broker; /* NULL once that end is gone */
    uint64_t peer_number;
    int fd;                  /* of the broker's end */
    uint64_t up_ms, down_ms; /* the earliest next arrival at the broker, and at the peer */
    uint64_t made_ms;   /* when the peer sees the connection come up; NEVER: it has, or will not */
    uint64_t broken_ms; /* when the peer learns that the connection is lost */
    uint64_t closed_ms; /* when the broker learns that the connection is lost */
    uint64_t full_until_ms; /* until then, the broker cannot send on this connection */
    struct stream streams[DIRECTIONS];
};

struct frame {
    struct list link;
    struct connection *connection;
    uint64_t arrival_ms; /* at the bottleneck first, if there is one */
    uint64_t carried;    /* the bytes that have reached the receiver */
    enum msg_type type;
    struct blob *blob;
};

/* One of a broker's two sockets: that for clients or that for workers. */
struct router {
    struct process *broker;
    unsigned side; /* enum side */
    int source_fd; /* of the frame that was read last */
};

/* So many more bytes of a frame reach the receiver's kernel. */
void network_carry(struct stream *s, struct frame *f, uint64_t bytes);
/* Moves a frame that has passed its bottleneck to the receiver's inbox. */
void network_deliver(struct stream *s, struct frame *f);
/* Returns when the next frame, or a change of its connection, reaches the process. */
uint64_t network_next_event_ms(const struct process *p);
/* The number of the process that has made the connection; 0 for the route 0. */
uint64_t network_peer_number(uint64_t route);
/* Both ends lose the connection, and some of what is on its way. */
void network_reset(struct connection *c);
/* Closes the connections of a process that has ended. The other ends may learn of that late, as
 * when a whole machine is gone. */
void network_disconnect(struct process *p);
void network_fini(void);

#endif
