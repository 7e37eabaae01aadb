/* restore.c: restores a backup to a data directory. */
#include "broker/store/backup/restore.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "broker/store/backup/raise.h"
#include "broker/store/engine/files.h"
#include "broker/store/lmdb/lmdb_engine.h"
#include "broker/store/lmdb/lmdb_file.h"
#include "broker/store/wal/wal.h"

struct restoring {
    struct restore *r;
    struct store s; /* only has an engine and record buffers, for the functions in rows.c */
    char *why;
    size_t why_size;
};

/* ---- raising ---- */

static int raise_all(struct restoring *x)
{
    struct store *s = &x->s;
    const struct inspection *found = &x->r->found;
    const struct raise raise = {.epoch = found->verify.epoch,
                                .id_high = found->verify.id_high,
                                .taken_ms = found->manifest.taken_ms,
                                .now_ms = x->r->now_ms};
    x->r->epoch = compute_raised_epoch(&raise);
    int error = engine_begin(s->engine);
    if (error)
        return error;
    error = raise_epoch_and_ids(s, &raise);
    if (!error)
        return engine_commit(s->engine);
    engine_abort(s->engine);
    return error;
}

static int raise_in(struct restoring *x, const char *path)
{
    struct store *s = &x->s;
    int error = engine_lmdb_file(&s->engine, path, FILE_WRITE, x->why, x->why_size);
    if (error)
        return error;
    buf_init(&s->scratch, 1u << 20);
    error = raise_all(x);
    if (!error)
        error = engine_lmdb_sync(s->engine);
    if (error)
        snprintf(x->why, x->why_size, "writing %.120s: %s", path,
                 s->why[0] ? s->why : s->engine->error);
    buf_fini(&s->scratch);
    engine_destroy(s->engine);
    return error;
}

/* ---- files ---- */

static int copy_file(struct restoring *x, const char *to)
{
    char from[FILE_PATH_BYTES];
    uint64_t bytes;
    uint32_t sum;
    const struct manifest *m = &x->r->found.manifest;
    bool is_backup = x->r->found.is_backup;
    int error =
        file_path(from, x->r->backup, is_backup ? BACKUP_FILE : DATA_FILE, x->why, x->why_size);
    if (!error)
        error = file_copy(from, to, &bytes, &sum, NULL, NULL, x->why, x->why_size);
    if (!error && is_backup && (bytes != m->bytes || sum != m->sum)) {
        snprintf(x->why, x->why_size, "%.150s changed while it was being copied", from);
        error = MUSTER_EDAMAGED;
    }
    return error;
}

static int fill(struct restoring *x)
{
    char to[FILE_PATH_BYTES];
    int error = file_path(to, x->r->data, DATA_UNREADY, x->why, x->why_size);
    if (error)
        return error;
    error = copy_file(x, to);
    if (!error)
        error = raise_in(x, to);
    if (!error)
        error = file_sync(to, x->why, x->why_size);
    if (!error)
        error = file_rename(x->r->data, DATA_UNREADY, DATA_FILE, x->why, x->why_size);
    if (error) {
        (void)unlink(to);
        return error;
    }
    error = lmdb_file_sync_directory(x->r->data, x->why, x->why_size);
    if (error)
        file_remove(x->r->data, DATA_FILE);
    return error;
}

/* A data directory is like a backup that was taken when its broker last wrote to it. */
static int hold_source(struct restoring *x)
{
    struct restore *r = x->r;
    char path[FILE_PATH_BYTES];
    struct stat st;
    int error = wal_recover(r->backup, x->why, x->why_size);
    if (!error)
        error = lmdb_file_claim(r->backup, CLAIM_WRITE, &r->source_lock, x->why, x->why_size);
    if (!error)
        error = file_path(path, r->backup, DATA_FILE, x->why, x->why_size);
    if (error)
        return error;
    if (stat(path, &st) != 0)
        return file_failed(x->why, x->why_size, "open", path);
    r->found.manifest.taken_ms = (uint64_t)st.st_mtime * 1000;
    return 0;
}

static int check_backup(struct restoring *x)
{
    struct restore *r = x->r;
    int error = inspect(&r->found, r->backup, x->why, x->why_size);
    if (error)
        return error;
    if (!r->found.is_backup && !r->moves) {
        snprintf(x->why, x->why_size,
                 "%.120s is a data directory, not a backup; start musterd directly on it or on a "
                 "copy of it",
                 r->backup);
        return MUSTER_EINVAL;
    }
    if (r->found.verify.problems) {
        snprintf(x->why, x->why_size, "%s", r->found.verify.first);
        return MUSTER_EDAMAGED;
    }
    return r->found.is_backup ? 0 : hold_source(x);
}

/* The directory must be empty or missing. */
static int check_target(struct restoring *x)
{
    bool made;
    struct stat st;
    if (stat(x->r->data, &st) != 0) /* claiming it creates it and its parents */
        return errno == ENOENT ? 0 : file_failed(x->why, x->why_size, "access", x->r->data);
    return folder_for_new(x->r->data, LOCK_FILE, &made, x->why, x->why_size);
}

int restore_run(struct restore *r, char *why, size_t why_size)
{
    struct restoring x = {.r = r, .why = why, .why_size = why_size};
    int lock = -1;
    r->source_lock = -1;
    int error = check_target(&x);
    if (!error)
        error = check_backup(&x);
    if (!error)
        error = lmdb_file_claim(r->data, CLAIM_WRITE, &lock, why, why_size);
    if (!error)
        error = fill(&x);
    if (!error)
        lmdb_file_hand_over(r->data);
    if (lock >= 0)
        close(lock);
    return error;
}
