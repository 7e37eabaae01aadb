/* salvage.c: the files and folders of a salvage. The new store is built in a folder of its own. The
 * damaged files are linked into another folder before the new data file replaces the old one, so
 * the directory always has one of the two. */
#include "broker/store/salvage/salvage.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "broker/store/lmdb/lmdb_engine.h"
#include "broker/store/lmdb/lmdb_file.h"
#include "broker/store/salvage/rebuild.h"

#define WORK_FOLDER  "salvaging"
#define REMAINS_FILE "remains.mdb"

struct salvaging {
    struct salvage *x;
    char work[FILE_PATH_BYTES];
    FILE *report;
    char *why;
    size_t why_size;
};

static void write_and_forward_note(void *user, enum note note, const char *line)
{
    struct salvaging *s = user;
    fprintf(s->report, "%s\n", line);
    s->x->on_note(s->x->user, note, line);
}

/* ---- the new store ---- */

static int rebuild_from_remains(struct salvaging *s, struct remains *remains)
{
    struct store *to = NULL;
    struct salvage settings = *s->x;
    struct store_options options = STORE_OPTIONS_DEFAULT;
    settings.on_note = write_and_forward_note;
    settings.user = s;
    options.directory = s->work;
    options.now_ms = s->x->now_ms;
    options.disk_reserve = 0;
    options.copy = true;
    int error = store_open_lmdb(&to, &options, s->why, s->why_size);
    if (!error)
        error = rebuild_store(remains, to, &settings, s->why, s->why_size);
    store_close(&to);
    return error;
}

static int build_store(struct salvaging *s)
{
    char path[FILE_PATH_BYTES];
    struct remains remains = {0};
    int error = file_path(path, s->work, REMAINS_FILE, s->why, s->why_size);
    if (!error)
        error = engine_lmdb_file(&remains.rows, path, FILE_WRITE, s->why, s->why_size);
    if (!error) {
        error = engine_begin(remains.rows);
        if (error)
            snprintf(s->why, s->why_size, "%s", remains.rows->error);
    }
    if (!error)
        error = remains_gather(&remains, s->x->data, s->why, s->why_size);
    if (!error)
        error = rebuild_from_remains(s, &remains);
    remains_fini(&remains);
    engine_destroy(remains.rows);
    return error;
}

static int build_store_with_report(struct salvaging *s)
{
    char path[FILE_PATH_BYTES];
    int error = file_path(path, s->work, SALVAGE_REPORT, s->why, s->why_size);
    if (error)
        return error;
    s->report = fopen(path, "wxe");
    if (!s->report)
        return file_failed(s->why, s->why_size, "create", path);
    char damage[VERIFY_TEXT_BYTES + 16];
    snprintf(damage, sizeof damage, "damage: %s", s->x->damaged.verify.first);
    write_and_forward_note(s, NOTE_DAMAGE, damage);
    error = build_store(s);
    bool write_failed = ferror(s->report) != 0;
    bool close_failed = fclose(s->report) != 0;
    if ((write_failed || close_failed) && !error)
        error = file_failed(s->why, s->why_size, "write", path);
    return error ? error : file_sync(path, s->why, s->why_size);
}

static int verify_new_store(struct salvaging *s)
{
    struct verify *v = &s->x->saved.verify;
    *v = (struct verify){.schedule_valid = s->x->damaged.verify.schedule_valid};
    int error = inspect(&s->x->saved, s->work, s->why, s->why_size);
    if (error || !v->problems)
        return error;
    snprintf(s->why, s->why_size,
             "the salvaged store is inconsistent (%s), so nothing was changed. This is a bug in "
             "muster: report this message",
             v->first);
    return MUSTER_EIO;
}

/* ---- the folders ---- */

static void remove_work_folder(const char *work)
{
    file_remove(work, REMAINS_FILE);
    file_remove(work, SALVAGE_REPORT);
    folder_remove_data(work);
}

/* Sets x->aside to the folder damaged-N, where N is the last existing number plus `ahead`. Leaves
 * it empty if N is 0. */
static int choose_last_or_next_aside(struct salvaging *s, unsigned ahead)
{
    char name[32];
    unsigned count = 0;
    int error = 0;
    while (!error) {
        snprintf(name, sizeof name, "damaged-%u", count + 1);
        error = file_find(s->x->data, name, s->why, s->why_size);
        if (!error)
            count++;
    }
    snprintf(name, sizeof name, "damaged-%u", count + ahead);
    if (error != MUSTER_ENOTFOUND)
        return error;
    return count + ahead ? file_path(s->x->aside, s->x->data, name, s->why, s->why_size) : 0;
}

/* Makes a hard link, and copies the file only if that is not possible. */
static int link_into_aside_folder(struct salvaging *s, const char *folder, const char *name)
{
    char from[FILE_PATH_BYTES], to[FILE_PATH_BYTES];
    uint64_t bytes;
    uint32_t sum;
    int error = file_path(from, folder, name, s->why, s->why_size);
    if (!error)
        error = file_path(to, s->x->aside, name, s->why, s->why_size);
    if (error || linkat(AT_FDCWD, from, AT_FDCWD, to, AT_SYMLINK_FOLLOW) == 0 || errno == ENOENT)
        return error;
    return file_copy(from, to, &bytes, &sum, NULL, NULL, s->why, s->why_size);
}

static int preserve_damaged_files(struct salvaging *s)
{
    bool made;
    int error = choose_last_or_next_aside(s, 1);
    if (!error)
        error = folder_for_new(s->x->aside, NULL, &made, s->why, s->why_size);
    if (!error)
        error = link_into_aside_folder(s, s->x->data, DATA_FILE);
    if (!error)
        error = link_into_aside_folder(s, s->x->data, WAL_FILE);
    if (!error)
        error = link_into_aside_folder(s, s->work, SALVAGE_REPORT);
    return error ? error : lmdb_file_sync_directory(s->x->aside, s->why, s->why_size);
}

/* The new data file has no stamp, so it ignores the old log if a crash leaves that behind. */
static int replace_data_file(struct salvaging *s)
{
    const char *data = s->x->data;
    char path[FILE_PATH_BYTES];
    int error = file_path(path, s->work, DATA_FILE, s->why, s->why_size);
    if (!error)
        error = file_sync(path, s->why, s->why_size);
    if (!error)
        error = preserve_damaged_files(s);
    if (!error)
        error = file_rename(data, WORK_FOLDER "/" DATA_FILE, DATA_FILE, s->why, s->why_size);
    if (error)
        return error;
    lmdb_file_hand_over(data);
    error = lmdb_file_sync_directory(data, s->why, s->why_size);
    if (!error)
        file_remove(data, WAL_FILE);
    return error;
}

static int salvage_under_lock(struct salvaging *s)
{
    bool made;
    remove_work_folder(s->work); /* left by an interrupted run */
    if (!s->x->damaged.verify.problems)
        return choose_last_or_next_aside(s, 0);
    int error = folder_for_new(s->work, NULL, &made, s->why, s->why_size);
    if (!error)
        error = build_store_with_report(s);
    file_remove(s->work, REMAINS_FILE);
    if (!error)
        error = verify_new_store(s);
    if (!error)
        error = replace_data_file(s);
    remove_work_folder(s->work);
    size_t len = strlen(s->why);
    if (error == MUSTER_ENOSPACE)
        snprintf(s->why + len, s->why_size - len,
                 "; there must be room for two more copies of the jobs. Free up space, or copy the "
                 "directory to a larger disk and salvage it there");
    return error;
}

static const char *quote_mark_if_needed(const char *word)
{
    return word[strcspn(word, " \t\"$&;()<>|*?")] ? "'" : "";
}

/* The advice names musterd as it was started, because the one in a library's package is not on the
 * PATH. */
void salvage_append_advice(int error, const char *data, char *why, size_t why_size)
{
    if (error != MUSTER_EDAMAGED)
        return;
    size_t len = strlen(why);
    const char *program = program_invocation_name;
    snprintf(why + len, why_size - len,
             ". To save what can still be read, run: %s%s%s --salvage --data %s%s%s",
             quote_mark_if_needed(program), program, quote_mark_if_needed(program),
             quote_mark_if_needed(data), data, quote_mark_if_needed(data));
}

void salvage_append_damaged_backup_advice(int error, char *why, size_t why_size)
{
    size_t len = strlen(why);
    if (error == MUSTER_EDAMAGED)
        snprintf(why + len, why_size - len,
                 ". To save what can still be read, copy its " BACKUP_FILE " to an empty data "
                 "directory as " DATA_FILE ", and run musterd --salvage on that directory");
}

int salvage_run(struct salvage *x, char *why, size_t why_size)
{
    struct salvaging s = {.x = x, .why = why, .why_size = why_size};
    int lock = -1;
    int error = inspect(&x->damaged, x->data, why, why_size);
    if (error == MUSTER_EIO) { /* a bad sector, for example */
        x->damaged.verify.problems++;
        snprintf(x->damaged.verify.first, VERIFY_TEXT_BYTES, "%s", why);
        error = 0;
    }
    if (!error && x->damaged.is_backup) {
        snprintf(why, why_size, "%.150s is a backup", x->data);
        salvage_append_damaged_backup_advice(MUSTER_EDAMAGED, why, why_size);
        return MUSTER_EINVAL;
    }
    if (!error)
        error = file_path(s.work, x->data, WORK_FOLDER, why, why_size);
    if (!error)
        error = lmdb_file_claim(x->data, CLAIM_WRITE, &lock, why, why_size);
    if (!error)
        error = salvage_under_lock(&s);
    if (lock >= 0)
        close(lock);
    return error;
}
