/* worker.h: the state behind a worker handle: its options, and what exists while
 * muster_worker_run() is running. */
#ifndef WORKER_LIB_WORKER_H
#define WORKER_LIB_WORKER_H

#include <muster/worker.h>

#include "proto/base/os/handle.h"
#include "proto/conn/curve.h"
#include "proto/conn/endpoints.h"
#include "worker/lib/handler/pool.h"
#include "worker/lib/link.h"
#include "worker/lib/queue_list.h"

struct handler {
    char *kind;
    muster_handler_fn *fn;
    void *user;
};

/* What another thread or a signal handler has requested. A higher order replaces a lower one. */
enum worker_order { ORDER_NONE, ORDER_RELOAD, ORDER_DRAIN, ORDER_STOP };

#define WAIT_KINDS 5u

/* What a drain waits for. */
struct worker_wait {
    uint64_t left_ms; /* until running jobs are stopped; 0: now */
    uint32_t jobs;    /* running ones */
    struct slice kinds[WAIT_KINDS];
    size_t kind_count; /* WAIT_KINDS means that there may be more */
    uint32_t results;  /* waiting for a broker that cannot be reached */
};

struct worker {
    struct handle *handle; /* its lock protects the handlers, has_run and running */
    struct worker_identity who;
    struct curve_client curve; /* its key, when `secured` */
    bool secured;
    char session_text[SESSION_ID_BYTES + 1]; /* half of it, for people: the whole is a secret */
    char *name, *host;
    struct endpoints brokers;
    struct slice *queues;
    uint32_t *weights;
    size_t queue_count;  /* of these two; `who` may have others */
    struct slice *kinds; /* of the handlers; created when it runs */
    struct handler *handlers;
    size_t handler_count;
    uint64_t drain_ms;
    void (*on_ready)(void *user, const char *name, const char *session, uint32_t slots);
    void (*on_log)(void *user, bool trouble, const char *text);
    void (*on_drain)(void *user, const struct worker_wait *wait);
    void (*on_reload)(void *user);
    void *user;

    _Atomic int order; /* enum worker_order */
    int order_fd;      /* eventfd: order has changed */
    bool has_run, running;

    /* while it is running */
    void *zmq;
    struct pool *pool;
    struct link *links;
    size_t link_count;
    int order_seen;
    uint32_t offer_seen; /* the version of the pool's offer that the links have */
    enum offer_stage offer_stage;
    uint64_t stop_ms;    /* draining: when to stop handlers; UINT64_MAX: not draining */
    uint64_t tell_ms;    /* when to call on_drain next; UINT64_MAX: never */
    uint64_t give_up_ms; /* when to give up on whatever is left */
};

/* Begins the only run of a handle. Returns 0; MUSTER_ESTATE: it was run before, or is running;
 * MUSTER_EINVAL: it has no handler, or is not a worker. */
int worker_begin(muster_worker_t *worker, struct worker **ret);
/* The run is over, so the worker may be destroyed. */
void worker_end(struct worker *w);

#define DRAIN_TELL_MS 5000u

/* What only the program needs. The functions are called in the thread that runs the worker. */
struct worker_extras {
    /* When a drain begins, every DRAIN_TELL_MS during it, and when its time is over, but not after
     * an order to stop. */
    void (*on_drain)(void *user, const struct worker_wait *wait);
    void (*on_reload)(void *user);   /* after worker_reload(), unless the worker drains */
    struct pool *pool;               /* instead of handlers, or NULL; the worker frees it */
    const struct queue_list *queues; /* instead of those of its options, or NULL; borrowed */
};

/* Call this before muster_worker_run(). */
int worker_extend(muster_worker_t *worker, const struct worker_extras *extras);
/* Sets the queues, and the slots of all of them. */
void worker_serve(struct worker_identity *who, const struct queue_list *queues, uint32_t slots);
/* Has on_reload called. Safe in signal handlers. */
int worker_reload(muster_worker_t *worker);

/* Returns the handler for a kind, or the one for "*", or NULL. */
const struct handler *worker_handler(const struct worker *w, struct slice kind);
/* Runs one job in a thread of the pool. */
void worker_run_job(struct job *job);

#endif
