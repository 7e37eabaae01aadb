/* wal.c: LMDB's open transaction always has the data file's content plus `logged`, plus the changes
 * of the store's transaction. Committing it is a checkpoint. Whenever it is lost, by an abort or a
 * crash, applying `logged` to a new one brings it back. */
#include "broker/store/wal/wal.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "broker/store/engine/files.h"
#include "broker/store/engine/recorder.h"
#include "broker/store/lmdb/guard.h"
#include "broker/store/lmdb/lmdb_engine.h"
#include "broker/store/wal/stamp.h"

/* Puts and deletes in one round. Each may change other pages, so this limits the memory of LMDB's
 * transaction and the duration of a checkpoint. */
#define ROUND_CHANGES_MAX 8192

struct wal {
    struct recorder recorder;
    struct wal_file file;
    const char *directory;
    uint64_t reserve;
    struct buf logged; /* the write set that the data file lacks; empty: it has no mark */
    uint64_t changes;  /* how many that are */
    bool open;         /* LMDB's transaction */
    bool roomy;        /* the disk has room for a checkpoint, besides its reserve */
    int failed;        /* a sync may have failed, so nothing is known about the files */
};

static struct wal *wal_of(struct engine *e)
{
    return (struct wal *)(void *)e;
}

/* ---- LMDB's transaction ---- */

static int begin_with(struct engine *lmdb, const struct buf *logged)
{
    int error = engine_begin(lmdb);
    if (!error)
        error = write_set_apply(buf_slice(logged), lmdb);
    if (error)
        engine_abort(lmdb);
    return error;
}

static int begin(struct engine *e)
{
    struct wal *w = wal_of(e);
    recorder_reset(&w->recorder);
    if (w->failed || w->open)
        return w->failed;
    int error = begin_with(e->copy, &w->logged);
    w->open = !error;
    return recorder_passed(e, error);
}

static void discard(struct engine *e)
{
    engine_abort(e->copy);
    wal_of(e)->open = false;
}

/* Commits LMDB's transaction. The log then starts over, or rests. */
static int write_back(struct engine *e, bool start_over)
{
    struct wal *w = wal_of(e);
    struct wal_round next = {w->file.round.file, w->file.round.number + 1};
    struct buf undo;
    buf_init(&undo, WAL_BYTES);
    int error = start_over ? wal_stamp_write(e->copy, next, &undo) : 0;
    if (!error)
        error = engine_commit(e->copy);
    discard(e);
    if (error) {
        buf_fini(&undo);
        w->failed = error == MUSTER_ENOSPACE ? 0 : error;
        return recorder_passed(e, error);
    }
    buf_fini(&w->logged);
    w->logged = undo;
    w->changes = 0;
    wal_file_start_over(&w->file);
    return 0;
}

static int rest(struct engine *e)
{
    if (!wal_of(e)->logged.len)
        return wal_of(e)->failed;
    int error = begin(e);
    return error ? error : write_back(e, false);
}

int wal_write_back(struct engine *e)
{
    int error = rest(e);
    while (error == MUSTER_ENOSPACE && engine_release(e))
        error = rest(e);
    return error;
}

/* ---- the store's transaction ---- */

static void abort_changes(struct engine *e)
{
    if (wal_of(e)->recorder.wrote || !wal_of(e)->logged.len)
        discard(e);
}

/* Returns MUSTER_ENOSPACE if the log cannot take the transaction. */
static int append(struct wal *w)
{
    struct slice changes = buf_slice(&w->recorder.changes);
    if (!w->roomy || !w->logged.len || w->recorder.changes.error)
        return MUSTER_ENOSPACE;
    uint64_t count = w->changes + write_set_count(changes);
    if (count > ROUND_CHANGES_MAX || !buf_reserve(&w->logged, changes.len))
        return MUSTER_ENOSPACE;
    int error = wal_file_append(&w->file, changes);
    if (error)
        return error;
    w->changes = count;
    return buf_append(&w->logged, changes.data, changes.len);
}

static int commit(struct engine *e)
{
    struct wal *w = wal_of(e);
    int error = append(w);
    if (error == MUSTER_ENOSPACE)
        return write_back(e, w->roomy);
    if (error) {
        snprintf(e->error, sizeof e->error, "writing " WAL_FILE ": %s", strerror(errno));
        w->failed = error;
        discard(e);
    }
    recorder_reset(&w->recorder);
    return error;
}

/* ---- space ---- */

/* What is logged has no pages in the data file yet. When space gets short, it gets them, so that
 * the store sees the real figures and the reserve is not promised twice. */
static int room(struct engine *e, uint64_t need, struct room *ret)
{
    struct wal *w = wal_of(e);
    uint64_t all = need + 2 * w->logged.len + engine_spread(e->copy, w->changes);
    int error = recorder_passed(e, engine_room(e->copy, all, ret));
    w->roomy = !error && ret->free >= all + w->reserve && ret->disk_free >= all;
    if (error || w->roomy || !w->logged.len)
        return error;
    error = rest(e);
    return error ? error : recorder_passed(e, engine_room(e->copy, need, ret));
}

static bool release(struct engine *e)
{
    wal_of(e)->roomy = false;
    return engine_release(e->copy);
}

/* ---- beginning and ending ---- */

struct engine *wal_end(struct engine *e)
{
    struct wal *w = wal_of(e);
    struct engine *lmdb = e->copy;
    discard(e);
    wal_file_close(&w->file);
    if (!w->logged.len && !w->failed)
        file_remove(w->directory, WAL_FILE);
    buf_fini(&w->logged);
    buf_fini(&w->recorder.changes);
    free(w);
    return lmdb;
}

static void destroy(struct engine *e)
{
    engine_destroy(wal_end(e));
}

static const struct engine_type wal_type = {
    .begin = begin,
    .commit = commit,
    .abort = abort_changes,
    .get = recorder_get,
    .put = recorder_put,
    .pick = recorder_pick,
    .drop = recorder_drop,
    .open = recorder_open,
    .spread = recorder_spread,
    .room = room,
    .release = release,
    .destroy = destroy,
};

struct engine *wal_begin(struct engine *lmdb, const struct store_options *options, char *why,
                         size_t why_size)
{
    if (folder_disk(options->directory).free < 2 * WAL_BYTES) {
        snprintf(why, why_size, "%.150s has less than %u MiB free", options->directory,
                 2 * WAL_BYTES >> 20);
        return NULL;
    }
    struct wal *w = calloc(1, sizeof *w);
    if (!w)
        snprintf(why, why_size, "out of memory");
    if (!w || wal_file_create(&w->file, options->directory, why, why_size) != 0) {
        free(w);
        return NULL;
    }
    w->recorder.base = (struct engine){.type = &wal_type, .copy = lmdb};
    w->directory = options->directory;
    w->reserve = options->disk_reserve;
    buf_init(&w->recorder.changes, WAL_CHANGES_MAX);
    return &w->recorder.base;
}

/* ---- after a crash ---- */

static int commit_missing(struct engine *lmdb, const struct buf *missing)
{
    int error;
    do {
        error = begin_with(lmdb, missing);
        if (!error)
            error = engine_commit(lmdb);
    } while (error == MUSTER_ENOSPACE && engine_release(lmdb));
    return error;
}

/* The log stays as it is until the commit is durable, so this can be interrupted at any point. */
static int recover(struct engine *lmdb, const struct store_options *options, char *why,
                   size_t why_size)
{
    const char *directory = options->directory;
    bool torn = false;
    struct buf missing = {0};
    why[0] = '\0';
    int error = engine_begin(lmdb);
    if (!error)
        error = wal_read_pending(lmdb, directory, &missing, &torn, why, why_size);
    engine_abort(lmdb);
    if (!error && torn && options->warn)
        options->warn(WAL_TORN_WARNING);
    if (!error && missing.len)
        error = commit_missing(lmdb, &missing);
    if (!error && missing.len)
        file_remove(directory, WAL_FILE);
    if (error && !why[0])
        snprintf(why, why_size, "%.100s: applying " WAL_FILE ": %.120s", directory,
                 lmdb->error[0] ? lmdb->error : err_text(error));
    buf_fini(&missing);
    return error;
}

int wal_open_lmdb(struct engine **ret, const struct store_options *options, char *why,
                  size_t why_size)
{
    struct guard g;
    guard_arm(&g);
    if (sigsetjmp(g.back, 0) != 0) {
        snprintf(why, why_size, "%.150s: the data file is damaged: %s", options->directory,
                 guard_text());
        return MUSTER_EDAMAGED; /* the engine cannot be closed safely */
    }
    struct engine *lmdb = NULL;
    int error = engine_lmdb(&lmdb, options, why, why_size);
    if (!error)
        error = recover(lmdb, options, why, why_size);
    guard_leave(&g);
    if (error)
        engine_destroy(lmdb);
    else
        *ret = lmdb;
    return error;
}

int wal_recover(const char *directory, char *why, size_t why_size)
{
    const struct store_options options = {.directory = directory};
    struct engine *lmdb = NULL;
    int error = file_find(directory, WAL_FILE, why, why_size);
    if (error)
        return error == MUSTER_ENOTFOUND ? 0 : error;
    error = wal_open_lmdb(&lmdb, &options, why, why_size);
    engine_destroy(lmdb);
    return error;
}
