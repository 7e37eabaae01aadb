/* durability_check.c: the risky settings of PostgreSQL, each with its warning and the SQL condition
 * that detects it. */
#include "broker/store/pg/durability_check.h"

#define COMMIT_IS   "current_setting('synchronous_commit') = "
#define SYNCHRONOUS "current_setting('synchronous_standby_names') <> ''"

#define RISKS(RISK)                                                                                \
    RISK("current_setting('fsync') = 'off'",                                                       \
         "fsync is off in PostgreSQL: an OS crash or power failure may corrupt the database")      \
    RISK("current_setting('full_page_writes') = 'off'",                                            \
         "full_page_writes is off in PostgreSQL: an OS crash or power failure may corrupt the "    \
         "database unless the storage writes whole pages atomically")                              \
    RISK(COMMIT_IS "'off'", "synchronous_commit is off in PostgreSQL: acknowledged jobs may be "   \
                            "lost if PostgreSQL crashes; set it to on")                            \
    RISK(COMMIT_IS "'local' AND " SYNCHRONOUS,                                                     \
         "synchronous_commit is local in PostgreSQL: acknowledged jobs may be lost in a "          \
         "failover; set it to on")                                                                 \
    RISK(COMMIT_IS "'remote_write' AND " SYNCHRONOUS,                                              \
         "synchronous_commit is remote_write in PostgreSQL: acknowledged jobs may be lost if the " \
         "primary and the replica crash at the same time; set it to on")                           \
    RISK("NOT " SYNCHRONOUS " AND EXISTS (SELECT FROM pg_stat_get_wal_senders())",                 \
         "PostgreSQL has a replica, but synchronous_standby_names is empty: acknowledged jobs "    \
         "may be lost if that replica is promoted")

#define AS_COLUMN(condition, text) "(" condition ")::int, "
#define AS_TEXT(condition, text)   (text),

static const char *const texts[] = {RISKS(AS_TEXT)};
#define RISK_COUNT (sizeof texts / sizeof texts[0])

void durability_warn_of_risks(struct durability *d, struct db *db)
{
    uint64_t found[RISK_COUNT];
    uint32_t known = d->risks;
    if (db_query_numbers(db, found, RISK_COUNT, "SELECT " RISKS(AS_COLUMN) "0"))
        return;
    d->risks = 0;
    for (uint32_t i = 0; i < RISK_COUNT; i++) {
        d->risks |= (uint32_t)found[i] << i;
        if (found[i] && !(known >> i & 1) && d->warn)
            d->warn(d->user, texts[i]);
    }
}
