/* takeover.h: waits until this broker serves the shard. */
#ifndef BROKER_STORE_PG_TAKEOVER_H
#define BROKER_STORE_PG_TAKEOVER_H

#include "broker/store/pg/local_copy.h"
#include "broker/store/pg/pg.h"

/* Thresholds of free bytes beyond the reserve. A serving broker's disk counts as full only below
 * the first, and a standby has room only above the second. So no broker hands over to one that
 * would hand straight back. */
#define DISK_FULL_BYTES (32ull << 20)
#define DISK_ROOM_BYTES (64ull << 20)

/* Whether the filesystem of the copy has `bytes` free beyond the reserve. */
bool local_copy_has_disk_room(const struct local_copy *c, uint64_t bytes);

/* Applies the log through `log` while another broker serves, and takes over when that stops or
 * falls silent. Then `lock` holds the shard's lock, and no other broker can commit any more. The
 * copy may still lack the last commits. Waits for an unavailable database. Other errors as in
 * local_copy_catch_up(). */
int takeover_wait_for_shard(struct local_copy *c, struct db *log, struct db *lock,
                            const struct pg_options *options, uint64_t *ret_epoch) MUSTER_MUSTCHECK;

#endif
