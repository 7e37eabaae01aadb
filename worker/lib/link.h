/* link.h: a worker's link to one broker: the session's state machine and its connection. */
#ifndef WORKER_LIB_LINK_H
#define WORKER_LIB_LINK_H

#include "proto/conn/conn.h"
#include "worker/lib/session/worker_core.h"

struct worker;

struct link {
    struct worker *worker;
    struct worker_identity who; /* with a session of its own */
    struct worker_core core;
    struct conn conn;
    struct buf out;
    zmq_msg_t *frame;  /* the current message; a bundle may keep it */
    bool served;       /* there was a WELCOME */
    uint64_t failures; /* connections that broke or failed since then */
};

/* `index` is that of the endpoint. */
void link_init(struct link *l, struct worker *w, void *zmq, uint32_t index, uint64_t seed);
void link_fini(struct link *l);
/* Reads received messages, up to a limit; returns true if there may be more. */
bool link_read(struct link *l, uint64_t now);
/* When there is something to do, even if nothing arrives. UINT64_MAX: never. */
uint64_t link_due(const struct link *l);

#endif
