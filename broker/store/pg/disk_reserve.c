/* disk_reserve.c: rows of a transaction that was rolled back leave their pages, but nothing for a
 * dump or a replica. VACUUM returns these pages, unless a dump is running, which locks all tables.
 * It may need space for files of its own, which an earlier one gets for it. */
#include "broker/store/pg/disk_reserve.h"

#define PAGE_BYTES 8192 /* holds one row of the filler */

static int ask_size(struct db *db, uint64_t *ret)
{
    return db_ask(db, ret, 1, "SELECT pg_relation_size('muster.reserve')");
}

bool disk_reserve_release(struct db *db)
{
    uint64_t before, after;
    if (ask_size(db, &before) || !before)
        return false;
    int error = db_script(db, "VACUUM (TRUNCATE TRUE) muster.reserve");
    if (error)
        error = db_script(db, "TRUNCATE muster.reserve");
    return !error && ask_size(db, &after) == 0 && after < before;
}

int disk_reserve_fill(struct db *db, uint64_t bytes)
{
    uint64_t size;
    int error = ask_size(db, &size);
    if (error || size >= bytes)
        return error;
    unsigned long long pages = (bytes - size + PAGE_BYTES - 1) / PAGE_BYTES;
    error = db_run(db,
                   "BEGIN; INSERT INTO muster.reserve SELECT repeat('x', %d)"
                   " FROM generate_series(1, %llu)",
                   PAGE_BYTES * 9 / 10, pages);
    int later = db_script(db, "ROLLBACK");
    if (!error)
        error = later ? later : db_script(db, "VACUUM (TRUNCATE FALSE) muster.reserve");
    if (error == MUSTER_ENOSPACE)
        (void)disk_reserve_release(db); /* others need it more */
    return error;
}
