/* store_lmdb_space.c: how much space the data file uses, and how much more it can get.
 *
 * New pages can come from free pages inside the file, its preallocated end, and the filesystem.
 * Pages only become free when no reader can see them any more. Readers include backups and external
 * mdb_copy processes, even if they were killed. */
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "broker/store/lmdb/lmdb_file.h"
#include "broker/store/lmdb/store_lmdb_inner.h"
#include "proto/base/os/clock.h"

#define GROW_STEP    (16ull << 20) /* step by which the file grows */
#define RELEASE_STEP (16ull << 20)
#define PATH_PAGES   4u   /* pages on the path from a leaf to the root */
#define RECOUNT_MS   1000 /* between counts of the free pages, while there is enough space */

/* ---- free pages inside the file ---- */

/* Lowers *user to the transaction of a reader. A line of mdb_reader_list() has the reader's
 * process, thread, and transaction or "-". */
static int track_oldest_reader(const char *line, void *user)
{
    unsigned long long txn;
    uint64_t *oldest = user;
    if (sscanf(line, "%*d %*x %llu", &txn) == 1 && txn < *oldest)
        *oldest = txn;
    return 0;
}

/* LMDB lists free pages by the transaction that freed them, and only reuses those from before the
 * oldest transaction that is still being read. */
static uint64_t count_reusable_bytes(struct lmdb_engine *l, MDB_txn *txn)
{
    MDB_cursor *cursor = NULL;
    MDB_val k, v;
    uint64_t pages = 0, oldest = mdb_txn_id(txn), freed;
    (void)mdb_reader_list(l->env, track_oldest_reader, &oldest);
    if (mdb_cursor_open(txn, 0, &cursor) != 0)
        return 0;
    while (mdb_cursor_get(cursor, &k, &v, MDB_NEXT) == 0) {
        size_t count = 0;
        if (k.mv_size != sizeof(freed) || v.mv_size < sizeof(count))
            break;
        memcpy(&freed, k.mv_data, sizeof(freed));
        memcpy(&count, v.mv_data, sizeof(count));
        if (freed >= oldest)
            break;
        pages += count;
    }
    mdb_cursor_close(cursor);
    return pages * l->page_bytes;
}

static void recount_reusable_bytes(struct lmdb_engine *l)
{
    MDB_txn *txn = NULL;
    (void)mdb_reader_check(l->env, NULL); /* removes readers whose process is gone */
    l->looked_ms = clock_ms();
    l->reusable = 0;
    if (mdb_txn_begin(l->env, NULL, MDB_RDONLY, &txn) != 0)
        return;
    l->reusable = count_reusable_bytes(l, txn);
    mdb_txn_abort(txn);
}

/* ---- what a transaction may need ---- */

struct extent {                         /* total of all tables */
    uint64_t records, leaves, branches; /* leaves: pages with rows */
};

static int sum_table_stats(struct lmdb_engine *l, struct extent *ret)
{
    for (int t = 0; t < TABLE_COUNT; t++) {
        MDB_stat stat;
        if (l->places[t].prefix && t != TABLE_META && t != TABLE_GROUP)
            continue; /* the table shares the tree of one of these two */
        int rc = mdb_stat(l->txn, l->places[t].dbi, &stat);
        if (rc)
            return lmdb_translate_error(&l->base, rc, "reading");
        ret->records += stat.ms_entries;
        ret->leaves += stat.ms_leaf_pages + stat.ms_overflow_pages;
        ret->branches += stat.ms_branch_pages;
    }
    return 0;
}

/* A change copies the pages from its leaf to the root, and each may be split or merged. But no page
 * is copied twice, so the number of existing pages is an upper bound. The existing pages are
 * counted only if the estimate exceeds a growth step of the file. */
uint64_t lmdb_estimate_write_bytes(struct engine *e, uint64_t places)
{
    struct lmdb_engine *l = lmdb_of(e);
    uint64_t leaves = places, branches = places * (PATH_PAGES - 1);
    struct extent all = {0};
    if (2 * (leaves + branches) * l->page_bytes > GROW_STEP) {
        bool open = l->txn != NULL; /* the write-ahead log keeps a transaction open */
        if ((open || lmdb_begin(e) == 0) && sum_table_stats(l, &all) == 0) {
            leaves = leaves < all.leaves ? leaves : all.leaves;
            branches = branches < all.branches ? branches : all.branches;
        }
        if (!open)
            lmdb_abort(e);
    }
    return 2 * (leaves + branches) * l->page_bytes;
}

/* ---- the space that is available ---- */

int engine_lmdb_used_bytes(struct engine *e, uint64_t *ret)
{
    struct lmdb_engine *l = lmdb_of(e);
    MDB_envinfo info;
    int rc = mdb_env_info(l->env, &info);
    if (!rc)
        *ret = (info.me_last_pgno + 1) * l->page_bytes;
    return lmdb_translate_error(&l->base, rc, "reading LMDB environment information");
}

/* Returns the bytes that are available for new pages. Counting free pages is slow, so it is done
 * only from time to time, or if less than `wanted` is available without them. */
static uint64_t sum_file_and_disk_room(struct lmdb_engine *l, uint64_t used, uint64_t size,
                                       uint64_t on_disk, uint64_t wanted)
{
    uint64_t room = (size > used ? size - used : 0) + on_disk;
    uint64_t map_left = l->map_bytes > used ? l->map_bytes - used : 0;
    if (room > map_left)
        room = map_left;
    if (room < wanted || clock_ms() - l->looked_ms >= RECOUNT_MS)
        recount_reusable_bytes(l);
    return room + l->reusable;
}

int lmdb_grow_and_measure_room(struct engine *e, uint64_t need, struct room *ret)
{
    struct lmdb_engine *l = lmdb_of(e);
    uint64_t used = 0;
    int error = engine_lmdb_used_bytes(e, &used);
    if (error)
        return error;
    struct disk disk;
    uint64_t wanted = used + need + l->reserve, ahead = wanted + GROW_STEP - wanted % GROW_STEP;
    uint64_t size = lmdb_file_size(l->data_fd, &disk);
    bool grow = size < wanted && wanted <= l->map_bytes;
    /* Growing would take back the space that lmdb_truncate_unused_end() has freed. */
    if (l->copies && disk.free < ahead - size + 2 * RELEASE_STEP)
        grow = false;
    if (grow)
        (void)mdb_reader_check(l->env, NULL); /* a killed reader may be the reason for growing */
    if (grow)
        size = lmdb_file_grow(l->data_fd, ahead < l->map_bytes ? ahead : wanted, &disk);
    if (grow && size < wanted)
        size = lmdb_file_grow(l->data_fd, wanted, &disk);
    *ret =
        (struct room){.used = used,
                      .free = sum_file_and_disk_room(l, used, size, disk.free, need + l->reserve),
                      .disk = disk.bytes,
                      .disk_free = disk.free};
    return 0;
}

/* On copy-on-write filesystems (btrfs, ZFS, snapshots), rewriting a page takes a new block. The
 * preallocated end of the file does not help then; the filesystem needs the space. */
bool lmdb_truncate_unused_end(struct engine *e)
{
    struct lmdb_engine *l = lmdb_of(e);
    struct disk disk;
    uint64_t used = 0, size = lmdb_file_size(l->data_fd, &disk);
    if (engine_lmdb_used_bytes(e, &used) != 0 || size <= used)
        return false;
    uint64_t kept = size - used > RELEASE_STEP ? size - RELEASE_STEP : used;
    l->copies = true;
    return ftruncate(l->data_fd, (off_t)kept) == 0;
}

int engine_lmdb_records_and_bytes(struct engine *e, uint64_t *ret_records, uint64_t *ret_bytes)
{
    struct lmdb_engine *l = lmdb_of(e);
    struct extent all = {0};
    int error = sum_table_stats(l, &all);
    *ret_records = all.records;
    *ret_bytes = (all.leaves + all.branches) * l->page_bytes;
    return error;
}

int engine_lmdb_available_bytes(struct engine *e, uint64_t wanted, uint64_t *ret_bytes,
                                uint64_t *ret_reserve)
{
    struct lmdb_engine *l = lmdb_of(e);
    struct disk disk;
    uint64_t used = 0;
    int error = engine_lmdb_used_bytes(e, &used);
    if (error)
        return error;
    uint64_t size = lmdb_file_size(l->data_fd, &disk);
    *ret_bytes = sum_file_and_disk_room(l, used, size, disk.free, wanted + l->reserve);
    *ret_reserve = l->reserve;
    return 0;
}
