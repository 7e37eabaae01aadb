/* store_lmdb.c: the LMDB engine: one environment, one data file, one transaction at a time.
 *
 * Does not use MDB_WRITEMAP, since a stray write could damage the file and a full disk would raise
 * SIGBUS, or MDB_NORDAHEAD, since a backlog is read in the order in which it was written. The end
 * of the file is preallocated: LMDB writes pages in place and never truncates the file, so
 * allocated blocks remain. */
#include "broker/store/lmdb/store_lmdb_inner.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "broker/store/engine/files.h"
#include "broker/store/lmdb/guard.h"
#include "broker/store/lmdb/lmdb_check.h"
#include "broker/store/lmdb/lmdb_file.h"
#include "broker/store/lmdb/lmdb_layout.h"

/* An unused prefix, for tables that are missing in a copy made by an older version. */
#define NO_TABLE '-'
/* Address space, of which a process has 128 TiB. Independent of the disk size, which may grow. */
#define MAP_BYTES   (1ull << 44)
#define CHECK_BYTES (128ull << 20) /* pages checked when opening: takes about 50 ms */

static int error_of(int rc)
{
    switch (rc) {
    case 0:
        return 0;
    case MDB_NOTFOUND:
        return MUSTER_ENOTFOUND;
    case MDB_KEYEXIST:
    case MDB_BAD_VALSIZE:
        return MUSTER_EINVAL;
    case MDB_MAP_FULL:
    case MDB_TXN_FULL:
        return MUSTER_ENOSPACE;
    case ENOMEM:
        return MUSTER_ENOMEM;
    case MDB_VERSION_MISMATCH:
        return MUSTER_ENEWER;
    case MDB_PAGE_NOTFOUND:
    case MDB_CORRUPTED:
    case MDB_INVALID:
    case MDB_CURSOR_FULL:
    case MDB_PAGE_FULL:
    case MDB_BAD_DBI:
    case MDB_INCOMPATIBLE:
        return MUSTER_EDAMAGED;
    default:
        return file_error_of(rc);
    }
}

/* LMDB also returns EIO for short writes, which happen at the limit of the disk or a quota. The
 * system sets no errno for these. */
static int failure(struct engine *e, int rc, const char *what)
{
    struct lmdb_engine *l = lmdb_of(e);
    if ((rc == MDB_PANIC || rc == MDB_BAD_TXN) && l->failed)
        return l->failed; /* after an error, LMDB rejects everything else */
    if (rc == EIO && errno != EIO)
        rc = ENOSPC;
    int error = error_of(rc);
    if (error == MUSTER_ENOTFOUND)
        return error;
    snprintf(e->error, sizeof(e->error), "%s: %s", what, mdb_strerror(rc));
    l->failed = error;
    return error;
}

int lmdb_translate_error(struct engine *e, int rc, const char *what)
{
    return rc ? failure(e, rc, what) : 0;
}

static MDB_val val_of(struct slice s)
{
    return (MDB_val){.mv_size = s.len, .mv_data = (void *)(uintptr_t)s.data};
}

/* Returns the key in the table's tree; `room` is a buffer for keys that need a prefix. */
static MDB_val key_in_tree(const struct place *p, struct slice key, uint8_t room[KEY_BYTES_MAX + 1])
{
    if (!p->prefix || key.len > KEY_BYTES_MAX)
        return val_of(key);
    room[0] = (uint8_t)p->prefix;
    if (key.len)
        memcpy(room + 1, key.data, key.len);
    return (MDB_val){.mv_size = key.len + 1, .mv_data = room};
}

static struct slice slice_from(const MDB_val *v)
{
    return slice_of(v->mv_data, v->mv_size);
}

int lmdb_begin(struct engine *e)
{
    struct lmdb_engine *l = lmdb_of(e);
    for (int t = 0; t < TABLE_COUNT; t++) {
        l->places[t].put = l->places[t].pick = NULL;
        l->places[t].tail_known = false;
    }
    int rc = mdb_txn_begin(l->env, NULL, l->txn_flags, &l->txn);
    if (rc)
        l->txn = NULL;
    return lmdb_translate_error(e, rc, "beginning a transaction");
}

/* LMDB closes the cursors of a write transaction when it ends. */
static int lmdb_commit(struct engine *e)
{
    struct lmdb_engine *l = lmdb_of(e);
    errno = 0;
    int rc = mdb_txn_commit(l->txn);
    l->txn = NULL;
    return lmdb_translate_error(e, rc, "committing");
}

void lmdb_abort(struct engine *e)
{
    struct lmdb_engine *l = lmdb_of(e);
    if (l->txn)
        mdb_txn_abort(l->txn);
    l->txn = NULL;
}

static int lmdb_get(struct engine *e, enum table table, struct slice key, struct slice *ret_value)
{
    struct lmdb_engine *l = lmdb_of(e);
    uint8_t room[KEY_BYTES_MAX + 1];
    MDB_val k = key_in_tree(&l->places[table], key, room), v = {0, NULL};
    int rc = mdb_get(l->txn, l->places[table].dbi, &k, &v);
    *ret_value = slice_from(&v);
    return lmdb_translate_error(e, rc, "reading");
}

static int cursor_for(struct lmdb_engine *l, enum table table, MDB_cursor **cursor)
{
    return *cursor ? 0 : mdb_cursor_open(l->txn, l->places[table].dbi, cursor);
}

static void know_tail(struct place *p, struct slice key)
{
    memcpy(p->tail, key.data, key.len);
    p->tail_len = key.len;
    p->tail_known = true;
}

static int find_tail(struct place *p)
{
    MDB_val k = {0, NULL}, v;
    int rc = mdb_cursor_get(p->put, &k, &v, MDB_LAST);
    if (rc == MDB_NOTFOUND)
        k.mv_size = 0;
    else if (rc)
        return rc;
    if (k.mv_size > sizeof(p->tail))
        return MDB_CORRUPTED;
    p->tail_len = 0;
    p->tail_known = true;
    if (k.mv_size)
        know_tail(p, slice_from(&k));
    return 0;
}

static bool beyond_tail(const struct place *p, struct slice key)
{
    size_t shorter = key.len < p->tail_len ? key.len : p->tail_len;
    int order = memcmp(key.data, p->tail, shorter);
    return order > 0 || (order == 0 && key.len > p->tail_len);
}

/* If a large value shrinks within one transaction, LMDB keeps all its pages, which lmdb_check() of
 * any version takes for damage. */
static int replace(struct lmdb_engine *l, MDB_cursor *cursor, MDB_val k, MDB_val old, MDB_val v)
{
    bool shrinks = old.mv_size > l->page_bytes / 2 && v.mv_size < old.mv_size;
    int rc = shrinks ? mdb_cursor_del(cursor, 0) : 0;
    return rc ? rc : mdb_cursor_put(cursor, &k, &v, 0);
}

static int lmdb_put(struct engine *e, enum table table, struct slice key, struct slice value,
                    enum put_mode mode)
{
    struct lmdb_engine *l = lmdb_of(e);
    struct place *p = &l->places[table];
    int rc = cursor_for(l, table, &p->put);
    if (!rc && !p->tail_known && !p->prefix)
        rc = find_tail(p);
    if (rc)
        return lmdb_translate_error(e, rc, "writing");
    uint8_t room[KEY_BYTES_MAX + 1];
    MDB_val k = key_in_tree(p, key, room), v = val_of(value);
    bool append = !p->prefix && beyond_tail(p, key);
    if (append)
        know_tail(p, key);
    errno = 0;
    /* Appending fills pages completely instead of splitting them in half. */
    rc = mdb_cursor_put(p->put, &k, &v, append ? MDB_APPEND : MDB_NOOVERWRITE);
    if (rc == MDB_KEYEXIST && mode == PUT_SET)
        rc = replace(l, p->put, key_in_tree(p, key, room), v, val_of(value));
    return lmdb_translate_error(e, rc, "writing");
}

static int lmdb_pick(struct engine *e, enum table table, struct slice key, struct slice *ret_value)
{
    struct lmdb_engine *l = lmdb_of(e);
    struct place *p = &l->places[table];
    int rc = cursor_for(l, table, &p->pick);
    uint8_t room[KEY_BYTES_MAX + 1];
    MDB_val k = key_in_tree(p, key, room), v = {0, NULL};
    if (!rc)
        rc = mdb_cursor_get(p->pick, &k, &v, MDB_SET_KEY);
    *ret_value = slice_from(&v);
    return lmdb_translate_error(e, rc, "reading");
}

static int lmdb_drop(struct engine *e, enum table table)
{
    return lmdb_translate_error(e, mdb_cursor_del(lmdb_of(e)->places[table].pick, 0), "deleting");
}

static int lmdb_open_cursor(struct cursor *c)
{
    struct lmdb_engine *l = lmdb_of(c->engine);
    MDB_cursor *cursor = NULL;
    int rc = mdb_cursor_open(l->txn, l->places[c->table].dbi, &cursor);
    c->handle = cursor;
    return lmdb_translate_error(c->engine, rc, "reading");
}

/* Sets the cursor to the result of a move: (k, v), or nowhere. */
static int arrive(struct cursor *c, int rc, MDB_val k, MDB_val v)
{
    const struct place *p = &lmdb_of(c->engine)->places[c->table];
    struct slice key = rc ? SLICE_EMPTY : slice_from(&k);
    if (!rc && p->prefix) {
        if (key.len == 0 || key.data[0] != (uint8_t)p->prefix)
            rc = MDB_NOTFOUND; /* the next table starts here */
        else
            key = slice_of(key.data + 1, key.len - 1);
    }
    c->key = rc ? SLICE_EMPTY : key;
    c->value = rc ? SLICE_EMPTY : slice_from(&v);
    return lmdb_translate_error(c->engine, rc, "reading");
}

static int move(struct cursor *c, MDB_val k, MDB_cursor_op op)
{
    MDB_val v = {0, NULL};
    int rc = mdb_cursor_get(c->handle, &k, &v, op);
    return arrive(c, rc, k, v);
}

static int lmdb_seek(struct cursor *c, struct slice key)
{
    uint8_t room[KEY_BYTES_MAX + 1];
    MDB_val k = key_in_tree(&lmdb_of(c->engine)->places[c->table], key, room);
    return move(c, k, k.mv_size ? MDB_SET_RANGE : MDB_FIRST);
}

static int lmdb_next(struct cursor *c)
{
    return move(c, (MDB_val){0, NULL}, MDB_NEXT);
}

static int lmdb_before(struct cursor *c, struct slice key)
{
    uint8_t room[KEY_BYTES_MAX + 1];
    MDB_val k = key_in_tree(&lmdb_of(c->engine)->places[c->table], key, room), v;
    int rc = mdb_cursor_get(c->handle, &k, &v, MDB_SET_RANGE);
    if (!rc || rc == MDB_NOTFOUND)
        rc = mdb_cursor_get(c->handle, &k, &v, rc ? MDB_LAST : MDB_PREV);
    return arrive(c, rc, k, v);
}

static void lmdb_close_cursor(struct cursor *c)
{
    mdb_cursor_close(c->handle);
}

static void lmdb_destroy(struct engine *e)
{
    struct lmdb_engine *l = lmdb_of(e);
    lmdb_abort(e);
    if (l->env && !l->borrowed)
        mdb_env_close(l->env);
    if (l->lock_fd >= 0)
        close(l->lock_fd);
    free(l);
}

static const struct engine_type lmdb_type = {
    .begin = lmdb_begin,
    .commit = lmdb_commit,
    .abort = lmdb_abort,
    .get = lmdb_get,
    .put = lmdb_put,
    .pick = lmdb_pick,
    .drop = lmdb_drop,
    .open = lmdb_open_cursor,
    .seek = lmdb_seek,
    .next = lmdb_next,
    .before = lmdb_before,
    .close = lmdb_close_cursor,
    .spread = lmdb_estimate_write_bytes,
    .room = lmdb_grow_and_measure_room,
    .release = lmdb_truncate_unused_end,
    .destroy = lmdb_destroy,
};

static void assert_failed(MDB_env *env, const char *text)
{
    (void)env;
    guard_trip(text);
}

static int open_tables(struct lmdb_engine *l)
{
    MDB_stat stat;
    int error = lmdb_translate_error(&l->base, mdb_env_stat(l->env, &stat), "opening data.mdb");
    l->page_bytes = error ? 0 : stat.ms_psize;
    if (!error)
        error = lmdb_begin(&l->base);
    for (enum table t = 0; t < TABLE_COUNT && !error; t++) {
        unsigned make = l->txn_flags & MDB_RDONLY ? 0 : MDB_CREATE;
        l->places[t].prefix = table_prefix(t);
        int rc = mdb_dbi_open(l->txn, table_tree_name(t), make, &l->places[t].dbi);
        if (rc == MDB_NOTFOUND && t > TABLE_HISTORY && !make) {
            l->places[t].dbi = l->places[TABLE_META].dbi;
            l->places[t].prefix = NO_TABLE;
            rc = 0;
        }
        error = lmdb_translate_error(&l->base, rc, "opening a table");
    }
    if (error) {
        lmdb_abort(&l->base);
        return error;
    }
    return lmdb_commit(&l->base);
}

/* If the address space is limited (by ulimit -v, or by valgrind, which causes EINVAL), uses a
 * smaller map. */
static int open_env(struct lmdb_engine *l, const char *path, unsigned flags)
{
    for (;;) {
        int rc = mdb_env_create(&l->env);
        if (!rc)
            rc = mdb_env_set_maxdbs(l->env, TABLE_COUNT);
        if (!rc)
            rc = mdb_env_set_mapsize(l->env, l->map_bytes);
        if (!rc)
            rc = mdb_env_set_assert(l->env, assert_failed);
        if (!rc)
            rc = mdb_env_open(l->env, path, MDB_NOTLS | flags, 0600);
        if ((rc != ENOMEM && rc != EINVAL) || l->map_bytes <= (1u << 30))
            return lmdb_translate_error(&l->base, rc, "opening data.mdb");
        mdb_env_close(l->env);
        l->env = NULL;
        l->map_bytes /= 2;
    }
}

/* LMDB does not sync the first pages of a new file, and cannot open it without them. So the file
 * only gets its name when they are on disk. */
static int create_file(struct lmdb_engine *l, const char *directory, char *why, size_t why_size)
{
    char path[FILE_PATH_BYTES];
    int error = file_path(path, directory, DATA_NEW, why, why_size);
    if (error)
        return error;
    file_remove(directory, DATA_NEW); /* left by an interrupted start */
    error = open_env(l, path, MDB_NOSUBDIR | MDB_NOLOCK);
    mdb_env_close(l->env);
    l->env = NULL;
    if (error)
        snprintf(why, why_size, "%s: %s", directory, l->base.error);
    else
        error = file_sync(path, why, why_size);
    if (!error)
        error = file_rename(directory, DATA_NEW, DATA_FILE, why, why_size);
    if (error)
        file_remove(directory, DATA_NEW);
    return error;
}

/* A file that cannot be looked at may still be there, and a new one would replace it. */
static int check_or_create_file(struct lmdb_engine *l, const struct store_options *options,
                                char *why, size_t why_size)
{
    char path[FILE_PATH_BYTES];
    int error = file_path(path, options->directory, DATA_FILE, why, why_size);
    if (!error)
        error = file_find(options->directory, DATA_FILE, why, why_size);
    if (error)
        return error == MUSTER_ENOTFOUND ? create_file(l, options->directory, why, why_size)
                                         : error;
    /* The first two releases leave an empty file if their first start is cut. */
    if (options->warn && folder_find_data(options->directory, why, why_size) == MUSTER_ENOTFOUND)
        options->warn(DATA_FILE " is empty, so the broker is starting with no jobs; if there "
                                "should be jobs, stop the broker and restore a backup");
    return lmdb_check(path, CHECK_BYTES, why, why_size);
}

static int open_engine(struct lmdb_engine *l, const struct store_options *options, char *why,
                       size_t why_size)
{
    int error = lmdb_file_refuse_copies(options->directory, why, why_size);
    if (!error)
        error = lmdb_file_claim(options->directory, CLAIM_WRITE, &l->lock_fd, why, why_size);
    if (!error)
        lmdb_file_clear(options->directory);
    l->map_bytes = options->map_bytes ? options->map_bytes : MAP_BYTES;
    l->reserve = options->disk_reserve;
    if (!error)
        error = check_or_create_file(l, options, why, why_size);
    if (error)
        return error;
    error = open_env(l, options->directory, options->copy ? MDB_NOSYNC : 0);
    if (!error)
        error =
            lmdb_translate_error(&l->base, mdb_env_get_fd(l->env, &l->data_fd), "opening data.mdb");
    l->copies = lmdb_file_takes_new_blocks(options->directory);
    if (!error)
        error = open_tables(l);
    if (error) {
        snprintf(why, why_size, "%s: %s", options->directory, l->base.error);
        return error;
    }
    lmdb_file_hand_over(options->directory);
    return lmdb_file_sync_directory(options->directory, why, why_size);
}

static struct lmdb_engine *engine_new(char *why, size_t why_size)
{
    struct lmdb_engine *l = calloc(1, sizeof(*l));
    if (!l) {
        snprintf(why, why_size, "out of memory");
        return NULL;
    }
    l->base.type = &lmdb_type;
    l->lock_fd = l->data_fd = -1;
    return l;
}

static int open_guarded(struct lmdb_engine *l, const struct store_options *options, char *why,
                        size_t why_size)
{
    struct guard g;
    guard_arm(&g);
    if (sigsetjmp(g.back, 0) != 0) {
        snprintf(why, why_size, "%.150s: the data file is damaged: %s", options->directory,
                 guard_text());
        l->env = NULL; /* cannot be closed safely */
        l->txn = NULL;
        return MUSTER_EDAMAGED;
    }
    int error = open_engine(l, options, why, why_size);
    guard_leave(&g);
    return error;
}

int engine_lmdb(struct engine **ret, const struct store_options *options, char *why,
                size_t why_size)
{
    struct lmdb_engine *l = engine_new(why, why_size);
    if (!l)
        return MUSTER_ENOMEM;
    int error = open_guarded(l, options, why, why_size);
    if (error) {
        lmdb_destroy(&l->base);
        return error;
    }
    *ret = &l->base;
    return 0;
}

/* ---- engines for copies: backup.c, restore.c, inspect.c ---- */

int engine_lmdb_file(struct engine **ret, const char *path, enum file_mode mode, char *why,
                     size_t why_size)
{
    struct lmdb_engine *l = engine_new(why, why_size);
    if (!l)
        return MUSTER_ENOMEM;
    unsigned flags = MDB_NOSUBDIR | MDB_NOLOCK | (mode == FILE_READ ? MDB_RDONLY : MDB_NOSYNC);
    l->txn_flags = mode == FILE_READ ? MDB_RDONLY : 0;
    l->map_bytes = MAP_BYTES;
    int error = open_env(l, path, flags);
    if (!error)
        error = open_tables(l);
    if (error) {
        snprintf(why, why_size, "%s: %s", path, l->base.error);
        lmdb_destroy(&l->base);
        return error;
    }
    *ret = &l->base;
    return 0;
}

int engine_lmdb_sync(struct engine *e)
{
    return lmdb_translate_error(e, mdb_env_sync(lmdb_of(e)->env, 1), "syncing");
}

int engine_lmdb_reader(struct engine **ret, struct engine *of, char *why, size_t why_size)
{
    const struct lmdb_engine *from = lmdb_of(of);
    struct lmdb_engine *l = engine_new(why, why_size);
    if (!l)
        return MUSTER_ENOMEM;
    l->env = from->env;
    l->borrowed = true;
    l->txn_flags = MDB_RDONLY;
    l->data_fd = from->data_fd;
    l->page_bytes = from->page_bytes;
    l->reserve = from->reserve;
    l->map_bytes = from->map_bytes;
    (void)mdb_reader_check(l->env, NULL); /* removes readers whose process was killed */
    for (int t = 0; t < TABLE_COUNT; t++) {
        l->places[t].dbi = from->places[t].dbi;
        l->places[t].prefix = from->places[t].prefix;
    }
    *ret = &l->base;
    return 0;
}
