/* disk_reserve.h: space on PostgreSQL's disk for what happens to jobs when there is no other: a
 * table with empty pages, which are returned to the disk when it is full. */
#ifndef BROKER_STORE_PG_DISK_RESERVE_H
#define BROKER_STORE_PG_DISK_RESERVE_H

#include "broker/store/pg/db.h"

/* Makes sure that the table has this size. MUSTER_ENOSPACE: the disk has no room for it. */
int disk_reserve_fill(struct db *db, uint64_t bytes) MUSTER_MUSTCHECK;
/* Returns the space; false: there was none. */
bool disk_reserve_release(struct db *db);

#endif
