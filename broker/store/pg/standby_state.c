/* standby_state.c: publishes a standby's state, and reads it from pg_stat_activity and pg_locks. */
#include "broker/store/pg/standby_state.h"

#include <stdio.h>

#define KEYS_LOCK_CLASS 1835754873 /* "mkey"; the lock's number is the digest */

enum column { COLUMN_HOST, COLUMN_LAG, COLUMN_HAS_ROOM, COLUMN_KEYS };

int standby_state_publish_room(struct db *db, uint32_t shard, bool has_room)
{
    char name[DB_NAME_BYTES];
    int host_at = snprintf(name, sizeof name, has_room ? STANDBY_NAME : NO_ROOM_NAME, shard);
    snprintf(name + host_at, sizeof name - (size_t)host_at, "%s", db->name + host_at);
    return strcmp(name, db->name) == 0 ? 0 : db_set_application_name(db, name);
}

int standby_state_publish_keys(struct db *db, uint32_t previous, uint32_t digest)
{
    int error = db_run(db, "SELECT pg_try_advisory_lock_shared(%d, %u::oid::int4)", KEYS_LOCK_CLASS,
                       digest);
    if (error || previous == DIGEST_UNKNOWN)
        return error;
    return db_run(db, "SELECT pg_advisory_unlock_shared(%d, %u::oid::int4)", KEYS_LOCK_CLASS,
                  previous);
}

static struct standby_host standby_at(const PGresult *rows, int row)
{
    struct standby_host standby = {.lag_ms = db_number_at(rows, row, COLUMN_LAG),
                                   .has_room = db_number_at(rows, row, COLUMN_HAS_ROOM),
                                   .keys_digest = (uint32_t)db_number_at(rows, row, COLUMN_KEYS)};
    (void)snprintf(standby.name, sizeof standby.name, "%s", PQgetvalue(rows, row, COLUMN_HOST));
    return standby;
}

/* A standby that keeps up uses its two connections in turn, many times a second, so the one that
 * has waited longer shows its lag. */
int standby_state_read_all(struct db *db, uint32_t shard, struct standbys *ret)
{
    PGresult *rows;
    int error = db_query_rows(
        db, &rows, NULL,
        "SELECT split_part(application_name, ' at ', 2),"
        " greatest(0, 1000 * extract(epoch FROM now() - min(state_change)))::int8,"
        " bool_and(starts_with(application_name, '" STANDBY_NAME "'))::int,"
        " coalesce(max(l.objid), %u)"
        " FROM pg_stat_activity a LEFT JOIN pg_locks l"
        "  ON l.pid = a.pid AND l.locktype = 'advisory' AND l.classid = %d"
        " WHERE datname = current_database()"
        " AND application_name LIKE ANY (ARRAY['" STANDBY_NAME "%%', '" NO_ROOM_NAME "%%'])"
        " GROUP BY 1 ORDER BY 1 LIMIT %d",
        shard, DIGEST_UNKNOWN, KEYS_LOCK_CLASS, shard, shard, STANDBYS_MAX);
    if (error)
        return error;
    *ret = (struct standbys){0};
    for (int row = 0; row < PQntuples(rows) && row < STANDBYS_MAX; row++)
        ret->list[ret->count++] = standby_at(rows, row);
    PQclear(rows);
    return 0;
}
