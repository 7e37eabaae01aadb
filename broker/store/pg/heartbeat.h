/* heartbeat.h: a thread that regularly records in the database that this broker is alive, and so
 * finds out whether it still serves. It owns the connection that holds the shard's lock. */
#ifndef BROKER_STORE_PG_HEARTBEAT_H
#define BROKER_STORE_PG_HEARTBEAT_H

#include <pthread.h>

#include "broker/store/pg/db.h"
#include "broker/store/pg/durability_check.h"
#include "broker/store/pg/watchdog.h"
#include "broker/store/serving_lease.h"

/* How long a broker may answer after sending a beat. Standbys of every release rely on this. */
#define SERVING_LEASE_MS 2000

#define LOCK_CLASS 1836409716 /* class of the advisory locks: "must" */
/* The FROM and WHERE clauses that find the session with a shard's lock. The format takes LOCK_CLASS
 * and the shard. */
#define LOCK_HOLDER                                                                                \
    "pg_locks JOIN pg_stat_activity USING (pid) WHERE locktype = 'advisory' AND granted"           \
    " AND datname = current_database() AND classid = %d AND objid = %u"

struct heartbeat {
    struct db db;
    uint32_t shard;
    uint64_t epoch;
    struct serving *serving;
    int stop_fd; /* becomes readable when the thread has to stop */
    struct durability durability;
    struct watchdog watchdog;
    void (*exit_after_hang)(const char *why); /* see struct pg_options */
    _Atomic uint64_t synced_ms; /* when PostgreSQL last confirmed a commit or a synced beat */
    pthread_t thread;
    bool runs;
};

/* Sends the first beat, and starts the thread that sends the others. */
int heartbeat_start(struct heartbeat *b) MUSTER_MUSTCHECK;
/* Call after stop_fd has become readable. Releases the lock. */
void heartbeat_join_and_close(struct heartbeat *b);

#endif
