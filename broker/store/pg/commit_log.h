/* commit_log.h: writes the shard's log. Each commit is one row, and is written exactly once, even
 * if the connection breaks. */
#ifndef BROKER_STORE_PG_COMMIT_LOG_H
#define BROKER_STORE_PG_COMMIT_LOG_H

#include "broker/store/pg/db.h"
#include "proto/base/buf.h"

#define LOG_ROLLED_BACK                                                                            \
    "PostgreSQL is missing commits that it had confirmed: it was restored from a backup or "       \
    "replaced by a lagging replica; the broker is exiting and will set its local copy aside at "   \
    "the next start"

struct commit_log {
    struct db db;
    uint32_t shard;
    uint64_t epoch;   /* this broker's epoch; no commit succeeds once the shard has another */
    uint64_t number;  /* of the last commit */
    struct buf taken; /* ids of inbox rows that the next commit deletes, each with a comma */
};

/* Call once for each new connection. */
int commit_log_set_session_options(struct commit_log *l) MUSTER_MUSTCHECK;
/* Returns 0 once the commit is durable, also on a synchronous replica. Waits for an unavailable
 * database until the broker shuts down. After MUSTER_EINUSE, MUSTER_EGONE, MUSTER_ENOSPACE or
 * MUSTER_EDENIED, nothing was committed. After MUSTER_ECLOSED (no database), the commit may have
 * happened. db.error has the reason. */
int commit_log_append(struct commit_log *l, struct slice changes) MUSTER_MUSTCHECK;

#endif
