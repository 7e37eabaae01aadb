/* compact.c: shrinks a data file. LMDB reuses free pages, but never returns them to the filesystem.
 * Copying the records to a new file in key order fills its pages completely. */
#include "broker/store/backup/compact.h"

#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "broker/store/engine/files.h"
#include "broker/store/inner.h"
#include "broker/store/lmdb/guard.h"
#include "broker/store/lmdb/lmdb_engine.h"
#include "broker/store/lmdb/lmdb_file.h"
#include "broker/store/wal/wal.h"

#define COMMIT_BYTES (4ull << 20)

struct compacting {
    struct compact *c;
    struct engine *from, *to;
    uint64_t records, pending;
    char old[FILE_PATH_BYTES], new[FILE_PATH_BYTES];
    char *why;
    size_t why_size;
};

static int describe_error(struct compacting *x, int error, const struct engine *e, const char *path)
{
    if (error)
        snprintf(x->why, x->why_size, "%.200s: %s%s", path, e->error,
                 error == MUSTER_ENOSPACE ? "; there must be room for both the old and the new file"
                                          : "");
    return error;
}

static int copy_record(struct compacting *x, const struct cursor *at)
{
    int error = engine_put(x->to, at->table, at->key, at->value, PUT_NEW);
    x->records++;
    x->pending += at->key.len + at->value.len;
    if (error || x->pending < COMMIT_BYTES)
        return error;
    x->pending = 0;
    error = engine_commit(x->to);
    return error ? error : engine_begin(x->to);
}

static int copy_table(struct compacting *x, enum table table)
{
    struct cursor at;
    int error = describe_error(x, cursor_open(&at, x->from, table), x->from, x->old);
    if (error)
        return error;
    int moved = cursor_seek(&at, SLICE_EMPTY);
    while (!moved && !error) {
        error = describe_error(x, copy_record(x, &at), x->to, x->new);
        if (!error)
            moved = cursor_next(&at);
    }
    cursor_close(&at);
    return error || moved == MUSTER_ENOTFOUND ? error : describe_error(x, moved, x->from, x->old);
}

static int copy_tables(struct compacting *x)
{
    int error = describe_error(x, engine_begin(x->from), x->from, x->old);
    if (!error)
        error = describe_error(x, engine_begin(x->to), x->to, x->new);
    for (int t = 0; t < TABLE_COUNT && !error; t++)
        error = copy_table(x, (enum table)t);
    if (!error)
        error = describe_error(x, engine_commit(x->to), x->to, x->new);
    if (!error)
        error = describe_error(x, engine_lmdb_sync(x->to), x->to, x->new);
    if (!error && x->records != x->c->found.verify.records) {
        snprintf(x->why, x->why_size, "%.200s changed while it was being copied", x->old);
        error = MUSTER_EINUSE;
    }
    return error;
}

/* Releases the preallocated end of the old file. On a full disk, that may be the only space for the
 * new file. */
static int truncate_unused_end(struct compacting *x)
{
    uint64_t used;
    int error = engine_lmdb_used_bytes(x->from, &used);
    if (error)
        return describe_error(x, error, x->from, x->old);
    return truncate(x->old, (off_t)used) ? file_failed(x->why, x->why_size, "cut", x->old) : 0;
}

static int write_compacted_copy(struct compacting *x)
{
    int error = engine_lmdb_file(&x->from, x->old, FILE_READ, x->why, x->why_size);
    if (!error)
        error = truncate_unused_end(x);
    if (!error)
        error = engine_lmdb_file(&x->to, x->new, FILE_WRITE, x->why, x->why_size);
    if (!error)
        error = copy_tables(x);
    engine_destroy(x->to);
    engine_destroy(x->from);
    return error ? error : file_sync(x->new, x->why, x->why_size);
}

static int copy_catching_faults(struct compacting *x)
{
    struct guard g;
    guard_arm(&g);
    if (sigsetjmp(g.back, 0) != 0) {
        snprintf(x->why, x->why_size, "the data file is damaged: %s", guard_text());
        return MUSTER_EDAMAGED;
    }
    int error = write_compacted_copy(x);
    guard_leave(&g);
    return error;
}

static uint64_t file_size(const char *path)
{
    struct stat st;
    return stat(path, &st) == 0 ? (uint64_t)st.st_size : 0;
}

static int compact_and_replace_file(struct compacting *x)
{
    const char *data = x->c->data;
    int error = file_path(x->old, data, DATA_FILE, x->why, x->why_size);
    if (!error)
        error = file_path(x->new, data, DATA_UNREADY, x->why, x->why_size);
    if (error)
        return error;
    x->c->before = file_size(x->old);
    (void)unlink(x->new); /* left by an interrupted run */
    error = copy_catching_faults(x);
    if (!error)
        error = file_rename(data, DATA_UNREADY, DATA_FILE, x->why, x->why_size);
    if (error) {
        (void)unlink(x->new);
        return error;
    }
    x->c->after = file_size(x->old);
    lmdb_file_hand_over(data);
    return lmdb_file_sync_directory(data, x->why, x->why_size);
}

static int verify_data_file(struct compacting *x)
{
    struct inspection *found = &x->c->found;
    int error = inspect(found, x->c->data, x->why, x->why_size);
    if (!error && found->is_backup) {
        snprintf(x->why, x->why_size, "%.150s is a backup and cannot be compacted", x->c->data);
        error = MUSTER_EINVAL;
    }
    if (!error && found->verify.problems) {
        snprintf(x->why, x->why_size, "%s", found->verify.first);
        error = MUSTER_EDAMAGED;
    }
    return error;
}

int compact_run(struct compact *c, char *why, size_t why_size)
{
    struct compacting x = {.c = c, .why = why, .why_size = why_size};
    int lock = -1;
    int error = verify_data_file(&x);
    if (!error)
        error = wal_recover(c->data, why, why_size);
    if (!error)
        error = lmdb_file_claim(c->data, CLAIM_WRITE, &lock, why, why_size);
    if (!error)
        error = compact_and_replace_file(&x);
    if (lock >= 0)
        close(lock);
    return error;
}
