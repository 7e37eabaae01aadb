/* disk_reserve.c: fills and releases the reserve on PostgreSQL's disk. It is filled by a
 * transaction that is rolled back, whose rows leave their pages behind, but nothing for a dump or a
 * replica. VACUUM releases these pages, unless a running dump has locked the table. VACUUM may need
 * space for files of its own, so it is also run after filling, to create them. */
#include "broker/store/pg/disk_reserve.h"

#define PAGE_BYTES 8192 /* holds one row of the filler */

int disk_reserve_read_size(struct db *db, uint64_t *ret)
{
    return db_query_numbers(db, ret, 1, "SELECT pg_relation_size('muster.reserve')");
}

bool disk_reserve_release(struct db *db)
{
    uint64_t before, after;
    if (disk_reserve_read_size(db, &before) || !before)
        return false;
    int error = db_run_script(db, "VACUUM (TRUNCATE TRUE) muster.reserve");
    if (error)
        error = db_run_script(db, "TRUNCATE muster.reserve");
    return !error && disk_reserve_read_size(db, &after) == 0 && after < before;
}

int disk_reserve_fill(struct db *db, uint64_t bytes)
{
    uint64_t size;
    int error = disk_reserve_read_size(db, &size);
    if (error || size >= bytes)
        return error;
    unsigned long long pages = (bytes - size + PAGE_BYTES - 1) / PAGE_BYTES;
    error = db_run(db,
                   "BEGIN; INSERT INTO muster.reserve SELECT repeat('x', %d)"
                   " FROM generate_series(1, %llu)",
                   PAGE_BYTES * 9 / 10, pages);
    int later = db_run_script(db, "ROLLBACK");
    if (!error)
        error = later ? later : db_run_script(db, "VACUUM (TRUNCATE FALSE) muster.reserve");
    if (error == MUSTER_ENOSPACE)
        (void)disk_reserve_release(
            db); /* the disk is full, so give back the part that was filled */
    return error;
}
