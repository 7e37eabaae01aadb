/* disk_reserve.h: a table of empty pages that reserves space on PostgreSQL's disk. When the disk is
 * full, they are freed, so that changes to jobs can still be stored. */
#ifndef BROKER_STORE_PG_DISK_RESERVE_H
#define BROKER_STORE_PG_DISK_RESERVE_H

#include "broker/store/pg/db.h"

int disk_reserve_read_size(struct db *db, uint64_t *ret) MUSTER_MUSTCHECK;
/* Grows the table to at least `bytes`. Returns MUSTER_ENOSPACE if the disk has no room for that. */
int disk_reserve_fill(struct db *db, uint64_t bytes) MUSTER_MUSTCHECK;
/* Gives the reserved space back to the filesystem. Returns false if nothing was freed. */
bool disk_reserve_release(struct db *db);

#endif
