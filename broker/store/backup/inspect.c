/* inspect.c: checks a data directory or backup without opening it as a store. Writes nothing,
 * except to lock a data directory. Goes from the outside in, and only continues if the outer layer
 * is intact: the checksum of the file (only for backups), the pages, the records, and their
 * references. */
#include "broker/store/backup/inspect.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "broker/store/engine/files.h"
#include "broker/store/engine/write_set.h"
#include "broker/store/inner.h"
#include "broker/store/lmdb/guard.h"
#include "broker/store/lmdb/lmdb_check.h"
#include "broker/store/lmdb/lmdb_engine.h"
#include "broker/store/lmdb/lmdb_file.h"
#include "broker/store/tables/meta.h"
#include "broker/store/wal/stamp.h"

static void found(struct verify *v, const char *text)
{
    if (v->problems++ == 0)
        snprintf(v->first, sizeof(v->first), "%s", text);
    if (v->on_problem)
        v->on_problem(v->user, text);
}

/* Says what a directory is that has neither a manifest nor a data file. */
static int explain_absence(const char *directory, char *why, size_t why_size)
{
    if (file_find(directory, DATA_MOVED, why, why_size) == 0 &&
        lmdb_file_refuse_copies(directory, why, why_size))
        return MUSTER_ENOTFOUND;
    const char *what = "does not exist";
    if (file_find(directory, BACKUP_UNREADY, why, why_size) == 0)
        what = "contains an unfinished backup, which cannot be used";
    else if (file_find(directory, BACKUP_FILE, why, why_size) == 0)
        what = "has no " MANIFEST_FILE ", so it is an unfinished backup or an incomplete copy";
    else if (file_find(directory, "", why, why_size) != MUSTER_ENOTFOUND)
        what = "is not a data directory (it has no " DATA_FILE
               ") or a backup (it has no " MANIFEST_FILE ")";
    else if (access(directory, F_OK) == 0)
        what = "is a file; specify the directory that contains it";
    snprintf(why, why_size, "%.150s %s", directory, what);
    return MUSTER_ENOTFOUND;
}

/* Finds out which file to check. */
static int find_file(struct inspection *x, const char *directory, char path[FILE_PATH_BYTES],
                     char *why, size_t why_size)
{
    int error = file_find(directory, MANIFEST_FILE, why, why_size);
    x->is_backup = !error;
    if (error == MUSTER_ENOTFOUND)
        error = file_find(directory, DATA_FILE, why, why_size);
    if (error == MUSTER_ENOTFOUND)
        error = file_find(directory, WAL_FILE, why, why_size);
    if (error == MUSTER_ENOTFOUND)
        return explain_absence(directory, why, why_size);
    if (error == MUSTER_EDENIED && access(directory, X_OK) != 0)
        return file_failed(why, why_size, "access", directory);
    return error
               ? error
               : file_path(path, directory, x->is_backup ? BACKUP_FILE : DATA_FILE, why, why_size);
}

static int check_sum(struct inspection *x, const char *directory, const char *path, char *why,
                     size_t why_size)
{
    uint64_t bytes;
    uint32_t sum;
    int error = manifest_read(&x->manifest, directory, why, why_size);
    if (error == MUSTER_EDAMAGED) {
        found(&x->verify, why);
        return 0;
    }
    if (!error)
        error = file_sum(path, &bytes, &sum, NULL, NULL, why, why_size);
    if (error == MUSTER_ENOTFOUND) {
        found(&x->verify, why);
        return error;
    }
    if (error || (bytes == x->manifest.bytes && sum == x->manifest.sum))
        return error;
    char text[VERIFY_TEXT_BYTES];
    snprintf(text, sizeof(text), "%.150s does not match its manifest: %s", path,
             bytes != x->manifest.bytes ? "its size is wrong" : "its checksum is wrong");
    found(&x->verify, text);
    return 0;
}

static int read_format(struct engine *e, uint64_t *ret)
{
    struct dec d;
    struct slice key = slice_str(META_FORMAT), value;
    int error = engine_get(e, TABLE_META, key, &value);
    bool good =
        !error && frame_open(TABLE_META, key, wal_value_without_stamp(TABLE_META, key, value), &d);
    *ret = good ? dec_u64(&d) : 0;
    return error && error != MUSTER_ENOTFOUND ? error : 0;
}

/* Begins a transaction that has what a crash has left in the log. It is never committed, but LMDB
 * only allows it if the file is writable. */
static int begin(struct inspection *x, const char *directory, const char *path, char *why,
                 size_t why_size)
{
    struct engine **e = &x->verify.engine;
    struct buf missing = {0};
    int error = engine_lmdb_file(e, path, FILE_READ, why, why_size);
    if (error)
        return error;
    why[0] = '\0';
    error = engine_begin(*e);
    if (!error)
        error = wal_read_pending(*e, directory, &missing, &x->torn_log, why, why_size);
    x->without_log = missing.len && access(path, W_OK) != 0;
    if (!error && missing.len && !x->without_log) {
        engine_destroy(*e);
        *e = NULL;
        error = engine_lmdb_file(e, path, FILE_WRITE, why, why_size);
        if (!error)
            error = engine_begin(*e);
        if (!error)
            error = write_set_apply(buf_slice(&missing), *e);
    }
    if (error && !why[0])
        snprintf(why, why_size, "%.150s: %s", path, err_text(error));
    buf_fini(&missing);
    return error;
}

static int verify(struct verify *v, char *why, size_t why_size)
{
    uint64_t format;
    int error = read_format(v->engine, &format);
    if (!error && format > STORE_FORMAT) {
        snprintf(why, why_size,
                 "the store was written by a newer version (format %llu); use that version",
                 (unsigned long long)format);
        error = MUSTER_ENEWER;
    } else {
        error = error ? error : verify_records(v);
        if (error)
            snprintf(why, why_size, "%s", v->engine->error[0] ? v->engine->error : err_text(error));
    }
    engine_abort(v->engine);
    return error;
}

/* If damage makes LMDB fail, that counts as a problem, but ends the check. */
static int verify_guarded(struct inspection *x, const char *directory, const char *path, char *why,
                          size_t why_size)
{
    struct verify *v = &x->verify;
    struct guard g;
    guard_arm(&g);
    if (sigsetjmp(g.back, 0) != 0) {
        v->engine = NULL; /* cannot be closed safely */
        snprintf(why, why_size, "the data file is damaged: %s", guard_text());
        found(v, why);
        return 0;
    }
    int error = lmdb_check(path, UINT64_MAX, why, why_size);
    if (!error)
        error = begin(x, directory, path, why, why_size);
    if (!error)
        error = verify(v, why, why_size);
    engine_destroy(v->engine);
    v->engine = NULL;
    guard_leave(&g);
    if (error != MUSTER_EDAMAGED)
        return error;
    found(v, why);
    return 0;
}

static int check_file(struct inspection *x, const char *directory, const char *path, char *why,
                      size_t why_size)
{
    struct verify *v = &x->verify;
    struct stat st;
    int error = x->is_backup ? check_sum(x, directory, path, why, why_size) : 0;
    if (error)
        return error == MUSTER_ENOTFOUND ? 0 : error;
    bool exists = stat(path, &st) == 0;
    if (!exists && errno != ENOENT)
        return file_failed(why, why_size, "open", path);
    if (exists && st.st_size > 0)
        return verify_guarded(x, directory, path, why, why_size);
    snprintf(why, why_size, "%.180s is %s", path, exists ? "empty" : "missing");
    found(v, why);
    return 0;
}

/* Compares the record count with that in the backup's manifest. */
static void compare(struct inspection *x)
{
    struct verify *v = &x->verify;
    if (!x->is_backup || v->problems || v->records == x->manifest.records)
        return;
    char text[VERIFY_TEXT_BYTES];
    snprintf(text, sizeof(text), "the manifest lists %llu records, but %llu were found",
             (unsigned long long)x->manifest.records, (unsigned long long)v->records);
    found(v, text);
}

int inspect(struct inspection *x, const char *directory, char *why, size_t why_size)
{
    char path[FILE_PATH_BYTES];
    int lock = -1;
    int error = find_file(x, directory, path, why, why_size);
    if (!error && !x->is_backup)
        error = lmdb_file_claim(directory, CLAIM_READ, &lock, why, why_size);
    if (!error)
        error = check_file(x, directory, path, why, why_size);
    if (!error)
        compare(x);
    if (lock >= 0)
        close(lock);
    return error;
}
