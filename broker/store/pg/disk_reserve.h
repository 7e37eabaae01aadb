/* disk_reserve.h: a table of empty pages that reserves space on PostgreSQL's disk. When the disk is
 * full, they are freed, so that changes to jobs can still be stored. */
#ifndef BROKER_STORE_PG_DISK_RESERVE_H
#define BROKER_STORE_PG_DISK_RESERVE_H

#include "broker/store/pg/db.h"

/* Makes sure that the table has this size. MUSTER_ENOSPACE: the disk has no room for it. */
int disk_reserve_fill(struct db *db, uint64_t bytes) MUSTER_MUSTCHECK;
/* Returns the space; false: there was none. */
bool disk_reserve_release(struct db *db);

#endif
