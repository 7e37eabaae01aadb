/* watchdog.h: finds out whether the serving broker hangs although its database works. It runs on
 * the heartbeat's thread, which would otherwise keep renewing the lease of such a broker. */
#ifndef BROKER_STORE_PG_WATCHDOG_H
#define BROKER_STORE_PG_WATCHDOG_H

#include "broker/store/pg/db.h"

#define WATCHDOG_CHECK_MS 1000

enum hang { HANG_NONE, HANG_LOCAL, HANG_CONNECTION };

/* Counters that grow while the store works on its local copy. */
struct local_activity {
    uint64_t written_ns; /* when the copy's file was last modified */
    uint64_t page_ins;
    uint64_t cpu_us;
};

struct watchdog {
    struct serving *serving;
    struct db *commit; /* belongs to the store's thread; only its atomic members are used */
    const char *copy_directory;
    _Atomic clockid_t cpu_clock; /* of the thread that uses the store */

    /* as of the previous check */
    uint64_t checked_ms;
    uint64_t progress;
    struct local_activity activity;
    uint64_t stuck_ms; /* time without any sign of progress */
};

/* The thread that uses the store calls this when it begins a transaction. */
void watchdog_on_transaction(struct watchdog *w);
/* Call about every WATCHDOG_CHECK_MS, with a connection that has just worked. */
enum hang watchdog_check(struct watchdog *w, struct db *db);
/* Makes the store retry its commit on a new connection. */
void watchdog_replace_connection(struct watchdog *w, struct db *db);

#endif
