/* snapshots.h: a thread that occasionally writes all rows of the copy to the database, so that the
 * log can be cut. It also refills the disk reserve (disk_reserve.h). */
#ifndef BROKER_STORE_PG_SNAPSHOTS_H
#define BROKER_STORE_PG_SNAPSHOTS_H

#include <pthread.h>
#include <stdatomic.h>

#include "broker/store/pg/local_copy.h"
#include "proto/base/buf.h"

/* The state of the disk reserve. While one thread fills or releases the reserve, the other must not
 * touch it, because their locks would conflict. */
enum reserve {
    RESERVE_UNCHECKED,
    RESERVE_FILLED,
    RESERVE_LOST, /* it was filled, but PostgreSQL has emptied it */
    RESERVE_RELEASING,
    RESERVE_RELEASED
};

struct snapshots {
    const char *address, *name; /* of its connection */
    uint32_t shard;
    uint64_t least; /* minimum bytes of log between two snapshots; more after a large one */
    struct local_copy *copy;               /* written by another thread */
    int stop_fd;                           /* becomes readable when the thread has to stop */
    _Atomic uint64_t log_bytes;            /* since the last snapshot; increased by each commit */
    const _Atomic uint64_t *beat_sessions; /* increases when the heartbeat has reconnected */
    uint64_t reserve_bytes;
    _Atomic enum reserve reserve; /* only the committing thread releases a filled reserve */
    atomic_bool damaged;          /* the copy is damaged, so the broker has to stop */
    /* only for the thread */
    pthread_t thread;
    bool runs;
    struct db db;
    struct buf part;
    uint64_t last_bytes; /* size of the last snapshot */
    uint64_t refill_ms;  /* earliest time for filling the reserve */
};

/* Returns false if the reserve was not filled. Both threads may try this at the same time. */
static inline bool snapshots_leave_filled_state(struct snapshots *s, enum reserve next)
{
    enum reserve filled = RESERVE_FILLED;
    return atomic_compare_exchange_strong(&s->reserve, &filled, next);
}

int snapshots_start(struct snapshots *s) MUSTER_MUSTCHECK;
/* Call after stop_fd has become readable. */
void snapshots_join_and_free(struct snapshots *s);

/* Writes all rows of `from` as the snapshot of this commit, in the current transaction of s->db. It
 * works without the thread, and needs only s->db, s->shard and s->stop_fd (which may be -1). */
int snapshot_write(struct snapshots *s, struct engine *from, uint64_t epoch,
                   uint64_t number) MUSTER_MUSTCHECK;

#endif
