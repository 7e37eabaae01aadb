/* snapshots.h: a thread that occasionally writes all rows of the copy to the database, so that the
 * log can be cut. It also refills the disk reserve (disk_reserve.h). */
#ifndef BROKER_STORE_PG_SNAPSHOTS_H
#define BROKER_STORE_PG_SNAPSHOTS_H

#include <pthread.h>
#include <stdatomic.h>

#include "broker/store/pg/local_copy.h"
#include "proto/base/buf.h"

/* While one thread fills or releases it, the other must not touch it: their locks would conflict.
 */
enum reserve { RESERVE_UNCHECKED, RESERVE_FILLED, RESERVE_LEAVING, RESERVE_RELEASED };

struct snapshots {
    const char *address, *name; /* of its connection */
    uint32_t shard;
    uint64_t least; /* minimum bytes of log between two snapshots; more after a large one */
    struct local_copy *copy;    /* written by another thread */
    int stop_fd;                /* readable: stop */
    _Atomic uint64_t log_bytes; /* since the last snapshot; increased by each commit */
    uint64_t reserve_bytes;
    _Atomic enum reserve reserve; /* the thread that commits releases what is filled */
    atomic_bool damaged;          /* the copy; the thread has ended, and the broker has to */
    /* only for the thread */
    pthread_t thread;
    bool runs;
    struct db db;
    struct buf part;
    uint64_t last_bytes; /* size of the last snapshot */
    uint64_t refill_ms;  /* earliest time for filling the reserve */
};

int snapshots_start(struct snapshots *s) MUSTER_MUSTCHECK;
/* Call after stop_fd has become readable. */
void snapshots_end(struct snapshots *s);

/* Works without the thread: writes all rows of `from`, as of this commit, in the current
 * transaction of s->db. Only needs s->db, the shard, and stop_fd (or -1). */
int snapshot_write(struct snapshots *s, struct engine *from, uint64_t epoch,
                   uint64_t number) MUSTER_MUSTCHECK;

#endif
