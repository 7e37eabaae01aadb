/* pool.h: what runs jobs. The I/O thread passes bundles of jobs to a pool and takes back lists of
 * finished ones. There are two: the threads of pool.c, and the processes of worker/app/. Functions
 * are only for the I/O thread, unless they say otherwise. */
#ifndef WORKER_LIB_HANDLER_POOL_H
#define WORKER_LIB_HANDLER_POOL_H

#include "proto/model/unresponsive_processes.h"
#include "worker/lib/handler/live_log.h"
#include "worker/lib/handler/report.h"

struct pool {
    const struct pool_ops *ops;
    int fd; /* readable when there is something to take, or `expire` must be called again */
};

/* What the `place` of a running job begins with. */
struct pool_place {
    struct pool *pool;
    struct live_log log;
};

enum offer_stage {
    OFFER_OPEN,
    OFFER_DRAINING, /* the pool asks the worker to drain */
    OFFER_GONE      /* likewise, but its running jobs will never finish */
};

/* What a pool can run, if it learns that only while the worker is running. */
struct pool_offer {
    uint32_t version; /* grows when slots, kinds or queues change; 0: they are not known yet */
    uint32_t slots;
    const struct slice *kinds;
    uint32_t kind_count;
    const struct queue_list *queues;
    bool strict;
    bool no_prefetch;
    bool awaits_acks;              /* it wants `stored` to be called */
    uint64_t drain_ms;             /* replaces the worker's, unless it is 0 */
    uint32_t max_silence_ms;       /* applies unless the worker has its own */
    uint32_t max_silence_floor_ms; /* as in HELLO */
    uint32_t usable;               /* how many jobs it can hold now */
    bool quiet;                    /* it wants no jobs, and is to be shown as draining */
    enum offer_stage stage;
    struct unresponsive_processes unresponsive;
};

struct pool_ops {
    /* Waits for running handlers, starts no others, and frees the pool. Waiting jobs still belong
     * to the caller. */
    void (*free)(struct pool *p);
    /* Queues the jobs in the bundle. Each is returned once by `take`, whether it was run or
     * revoked. */
    void (*submit)(struct pool *p, struct job_bundle *bundle);
    /* Returns finished and revoked jobs, linked by `next`, or NULL. `readable`: `fd` was. */
    struct job *(*take)(struct pool *p, bool readable);
    /* Returns the reports of jobs that have just reported for the first time, linked by `next`, or
     * NULL. Call this after `take`, and use them before its result, so that no job is gone. */
    struct report *(*reports)(struct pool *p);
    /* For pool_reported(). */
    void (*reported)(struct pool *p, struct report *r);
    /* Returns queued jobs that were revoked without running them. */
    void (*purge)(struct pool *p);
    /* Time in microseconds (monotonic) at which to call `take` even if `fd` is not readable;
     * UINT64_MAX: never. */
    uint64_t (*look_us)(struct pool *p);
    /* Tells the handler of a job after its `stop` was set. */
    void (*stop)(struct pool *p, struct job *job);
    /* Asks all running jobs to stop. */
    void (*stop_all)(struct pool *p, enum job_stop why);
    /* Stops jobs that exceeded run_timeout or have stalled. Returns when the next one will (in
     * microseconds), or UINT64_MAX. */
    uint64_t (*expire)(struct pool *p, uint64_t now_us);
    /* Number of running jobs. */
    uint32_t (*running)(struct pool *p);
    /* Fills in up to `max` different kinds of running jobs, borrowed from these, and returns their
     * number. */
    size_t (*kinds)(struct pool *p, struct slice *ret, size_t max);
    /* Optional: the worker takes no more jobs. */
    void (*drain)(struct pool *p);
    /* Optional: what it can run, valid until the next `take`. */
    const struct pool_offer *(*offer)(struct pool *p);
    /* Only with `awaits_acks`: the broker has acknowledged the outcome of this run. */
    void (*stored)(struct pool *p, uint64_t id, uint32_t run);
};

/* Returns the log of the job; NULL if it has not started. */
static inline struct live_log *pool_log(const struct job *job)
{
    struct pool_place *place = atomic_load(&job->place);

    return place ? &place->log : NULL;
}

/* For `kinds`: adds one unless it is there or there is no room, and returns the new count. */
static inline size_t pool_add_kind(struct slice *kinds, size_t count, size_t max, struct slice kind)
{
    for (size_t i = 0; i < count; i++)
        if (slice_eq(kinds[i], kind))
            return count;
    if (count < max)
        kinds[count++] = kind;
    return count;
}

/* In a handler's thread: its job has reported for the first time. */
void pool_reported(struct report *r);

/* ---- the pool of threads ---- */

/* Runs one job, and fills in its outcome fields. */
typedef void pool_run_fn(struct job *job);

/* Threads are created, up to the number of slots, when there is work and none is free. If jobs take
 * microseconds, a thread takes many at once and rarely wakes the I/O thread, which must then check
 * by itself when `look_us` says so. Returns 0; MUSTER_ENOMEM; MUSTER_EIO if no thread can be
 * created. */
int pool_new(uint32_t slots, pool_run_fn *run, struct pool **ret);

/* In a handler's thread: returns a descriptor that is readable when the job should stop, or a
 * negative error number. */
int pool_cancel_fd(struct job *job);
/* In a handler's thread, which gives up the job because this machine has no process or descriptor
 * left for it: returns whether other jobs of the same broker run, so that one may end. Of several
 * that give up at once, the last sees none. */
bool pool_no_room(struct job *job);
/* In a handler's thread: closes it, so that an idle thread keeps no descriptor. */
void pool_close_cancel_fd(struct job *job);

#endif
