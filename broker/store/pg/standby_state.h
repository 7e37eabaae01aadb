/* standby_state.h: how a standby shows its state to the serving broker. It writes no rows, but uses
 * the names and locks of its sessions, which disappear with it. */
#ifndef BROKER_STORE_PG_STANDBY_STATE_H
#define BROKER_STORE_PG_STANDBY_STATE_H

#include "broker/store/pg/db.h"

/* The names of the database connections of serving and standby brokers. A standby's name is
 * followed by its host. A standby whose disk is nearly full gives one of its connections
 * NO_ROOM_NAME. That is as long as STANDBY_NAME, so that PostgreSQL cuts a long host name at the
 * same place in both. */
#define SERVING_NAME "musterd serving shard %u"
#define STANDBY_NAME "musterd standby shard %u at "
#define NO_ROOM_NAME "musterd no-room shard %u at "

/* Renames the connection, which must have one of a standby's names. */
int standby_state_publish_room(struct db *db, uint32_t shard, bool has_room) MUSTER_MUSTCHECK;
/* Publishes a digest of keys instead of the previous one, which may be DIGEST_UNKNOWN. */
int standby_state_publish_keys(struct db *db, uint32_t previous, uint32_t digest) MUSTER_MUSTCHECK;
/* Finds the brokers that are waiting to take over the shard. */
int standby_state_read_all(struct db *db, uint32_t shard, struct standbys *ret) MUSTER_MUSTCHECK;

#endif
