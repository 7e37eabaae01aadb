/* wal.c: the engine that logs commits. LMDB's open transaction always holds the data file's
 * content, plus `logged`, plus the changes of the store's transaction. Committing LMDB's
 * transaction is a *write-back*. Whenever that transaction is lost, by an abort or a crash,
 * applying `logged` to a new one restores it. */
#include "broker/store/wal/wal.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "broker/model/bug.h"
#include "broker/store/engine/files.h"
#include "broker/store/engine/recorder.h"
#include "broker/store/lmdb/guard.h"
#include "broker/store/lmdb/lmdb_engine.h"
#include "broker/store/wal/stamp.h"
#include "proto/base/os/clock.h"

/* The most puts and deletes in one round. Each may change different pages, so this limits the
 * memory of LMDB's transaction and the duration of a write-back. */
#define ROUND_CHANGES_MAX 8192
/* How long a commit stays only in the log. That leaves a slow disk 10 of the promised 30 s. */
#define WRITE_BACK_MS 20000

struct wal {
    struct recorder recorder;
    struct wal_file file;
    const char *directory;
    uint64_t reserve;
    struct buf logged;  /* the write set that the data file lacks; empty: the file has no stamp */
    uint64_t changes;   /* the number of puts and deletes that were logged in this round */
    uint64_t due_ms;    /* when to write those back */
    bool open;          /* LMDB's transaction is open */
    bool disk_has_room; /* a write-back would fit without using the disk reserve */
    int failed;         /* the error of a write or sync that left the files in an unknown state */
};

static struct wal *wal_of(struct engine *e)
{
    return (struct wal *)(void *)e;
}

/* Like store_misuse(), for an engine: reports an error that only a bug can cause. */
static int report_wal_bug(struct engine *e, const char *what)
{
    snprintf(e->error, sizeof e->error, BUG_TEXT("%s"), what);
    return MUSTER_EINVAL;
}

/* ---- LMDB's transaction ---- */

static int begin_and_replay(struct engine *lmdb, const struct buf *logged)
{
    int error = engine_begin(lmdb);
    if (!error)
        error = write_set_apply(buf_slice(logged), lmdb);
    if (error)
        engine_abort(lmdb);
    return error;
}

static int wal_begin_transaction(struct engine *e)
{
    struct wal *w = wal_of(e);
    if (w->open && w->recorder.wrote)
        return report_wal_bug(e, "a transaction was neither committed nor aborted");
    recorder_reset(&w->recorder);
    if (w->failed || w->open)
        return w->failed;
    int error = begin_and_replay(e->copy, &w->logged);
    w->open = !error;
    return recorder_forward_error(e, error);
}

static void abort_lmdb(struct engine *e)
{
    engine_abort(e->copy);
    wal_of(e)->open = false;
}

/* Commits LMDB's transaction. With `keep_logging`, the data file is stamped with the log's next
 * round. Otherwise it is complete by itself, and nothing is logged until a later write-back stamps
 * it. */
static int commit_to_data_file(struct engine *e, bool keep_logging)
{
    struct wal *w = wal_of(e);
    if (w->changes > 0 && w->logged.len == 0)
        return report_wal_bug(e, "changes were logged for a data file without a stamp");
    struct wal_round next = {w->file.round.file, w->file.round.number + 1};
    struct buf undo;
    buf_init(&undo, WAL_BYTES);
    int error = keep_logging ? wal_stamp_write(e->copy, next, &undo) : 0;
    if (!error)
        error = engine_commit(e->copy);
    abort_lmdb(e);
    if (error) {
        buf_fini(&undo);
        w->failed = error == MUSTER_ENOSPACE ? 0 : error;
        return recorder_forward_error(e, error);
    }
    buf_fini(&w->logged);
    w->logged = undo;
    w->changes = 0;
    wal_file_next_round(&w->file);
    return 0;
}

static int write_back_and_stop_logging(struct engine *e)
{
    if (!wal_of(e)->logged.len)
        return wal_of(e)->failed;
    int error = wal_begin_transaction(e);
    return error ? error : commit_to_data_file(e, false);
}

int wal_write_back(struct engine *e)
{
    int error = write_back_and_stop_logging(e);
    while (error == MUSTER_ENOSPACE && engine_release(e))
        error = write_back_and_stop_logging(e);
    return error;
}

uint64_t wal_deadline(struct engine *e)
{
    return wal_of(e)->changes ? wal_of(e)->due_ms : UINT64_MAX;
}

int wal_end_round(struct engine *e)
{
    wal_of(e)->due_ms = clock_ms() + WRITE_BACK_MS;
    int error = wal_begin_transaction(e);
    if (!error)
        error = commit_to_data_file(e, true);
    return error == MUSTER_ENOSPACE ? 0 : error;
}

/* ---- the store's transaction ---- */

static void wal_abort(struct engine *e)
{
    if (wal_of(e)->recorder.wrote || !wal_of(e)->logged.len)
        abort_lmdb(e);
}

/* Whether the transaction's `count` changes may go to the log instead of the data file. */
static bool can_append_to_log(const struct wal *w, uint64_t count)
{
    bool is_stamped = w->logged.len > 0;
    return w->disk_has_room && is_stamped && w->changes + count <= ROUND_CHANGES_MAX &&
           wal_file_has_room(&w->file, w->recorder.changes.len);
}

/* Sets *ret_logged if the transaction is durable in the log. If it is not and there is no error,
 * the log is as it was, and the transaction needs a write-back. */
static int try_append_to_log(struct wal *w, bool *ret_logged)
{
    *ret_logged = false;
    if (w->recorder.changes.error) /* the changes were too large to be recorded */
        return 0;
    struct slice changes = buf_slice(&w->recorder.changes);
    uint64_t count = write_set_count(changes);
    uint8_t *space = can_append_to_log(w, count) ? buf_reserve(&w->logged, changes.len) : NULL;
    if (!space)
        return 0;
    int error = wal_file_append(&w->file, changes);
    if (error == MUSTER_ENOSPACE) /* the disk is full, but the data file may have spare pages */
        return 0;
    if (error)
        return error;
    *ret_logged = true;
    if (!w->changes)
        w->due_ms = clock_ms() + WRITE_BACK_MS;
    w->changes += count;
    return buf_append(&w->logged, changes.data, changes.len);
}

/* MUSTER_ENOSPACE means that the disk has no room for a write-back. */
static int wal_commit(struct engine *e)
{
    struct wal *w = wal_of(e);
    bool logged;
    if (!w->open)
        return report_wal_bug(e, "a transaction was committed that had not begun");
    int error = w->logged.len && !w->changes ? wal_count_round(e) : 0;
    if (error) {
        abort_lmdb(e);
        return error;
    }
    error = try_append_to_log(w, &logged);
    if (!error && !logged)
        return commit_to_data_file(e, w->disk_has_room);
    if (error) {
        snprintf(e->error, sizeof e->error, "writing " WAL_FILE ": %s", strerror(errno));
        w->failed = error;
        abort_lmdb(e);
    }
    recorder_reset(&w->recorder);
    return error;
}

/* ---- space ---- */

/* Logged changes have no pages in the data file yet. When space gets short, they are written back,
 * so that the store sees the real figures and the reserve is not promised twice. */
static int wal_measure_room(struct engine *e, uint64_t need, struct room *ret)
{
    struct wal *w = wal_of(e);
    uint64_t all = need + 2 * w->logged.len + engine_spread(e->copy, w->changes);
    int error = recorder_forward_error(e, engine_room(e->copy, all, ret));
    w->disk_has_room = !error && ret->free >= all + w->reserve && ret->disk_free >= all;
    if (error || w->disk_has_room || !w->logged.len)
        return error;
    error = write_back_and_stop_logging(e);
    return error ? error : recorder_forward_error(e, engine_room(e->copy, need, ret));
}

static bool wal_mark_full_and_release(struct engine *e)
{
    wal_of(e)->disk_has_room = false;
    return engine_release(e->copy);
}

/* ---- beginning and ending ---- */

struct engine *wal_close_and_unwrap(struct engine *e)
{
    struct wal *w = wal_of(e);
    struct engine *lmdb = e->copy;
    abort_lmdb(e);
    wal_file_close(&w->file);
    if (!w->logged.len && !w->failed)
        file_remove(w->directory, WAL_FILE);
    buf_fini(&w->logged);
    buf_fini(&w->recorder.changes);
    free(w);
    return lmdb;
}

static void wal_destroy(struct engine *e)
{
    engine_destroy(wal_close_and_unwrap(e));
}

static const struct engine_type wal_type = {
    .begin = wal_begin_transaction,
    .commit = wal_commit,
    .abort = wal_abort,
    .get = recorder_get,
    .put = recorder_put,
    .pick = recorder_get_for_delete,
    .drop = recorder_delete_last_fetched,
    .open = recorder_open_cursor,
    .spread = recorder_estimate_write_bytes,
    .room = wal_measure_room,
    .release = wal_mark_full_and_release,
    .destroy = wal_destroy,
};

struct engine *wal_wrap_engine(struct engine *lmdb, const struct store_options *options, char *why,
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

static int replay_and_commit(struct engine *lmdb, const struct buf *pending)
{
    int error;
    do {
        error = begin_and_replay(lmdb, pending);
        if (!error)
            error = engine_commit(lmdb);
    } while (error == MUSTER_ENOSPACE && engine_release(lmdb));
    return error;
}

/* The log stays unchanged until the commit is durable, so a recovery can be interrupted at any
 * point. */
static int replay_log_after_crash(struct engine *lmdb, const struct store_options *options,
                                  char *why, size_t why_size)
{
    const char *directory = options->directory;
    bool torn = false;
    struct buf pending = {0};
    why[0] = '\0';
    int error = engine_begin(lmdb);
    if (!error)
        error = wal_read_pending(lmdb, directory, &pending, &torn, why, why_size);
    engine_abort(lmdb);
    if (!error && torn && options->warn)
        options->warn(WAL_TORN_WARNING);
    if (!error && pending.len)
        error = replay_and_commit(lmdb, &pending);
    if (!error) /* even a log that was not needed has the args of jobs */
        file_remove(directory, WAL_FILE);
    if (error && !why[0])
        snprintf(why, why_size, "%.100s: applying " WAL_FILE ": %.120s", directory,
                 lmdb->error[0] ? lmdb->error : err_text(error));
    buf_fini(&pending);
    return error;
}

int wal_open_and_recover_lmdb(struct engine **ret, const struct store_options *options, char *why,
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
        error = replay_log_after_crash(lmdb, options, why, why_size);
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
    error = wal_open_and_recover_lmdb(&lmdb, &options, why, why_size);
    engine_destroy(lmdb);
    return error;
}
