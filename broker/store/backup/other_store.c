/* other_store.c: see other_store.h. It needs no marker file, so it also protects the folders of
 * older versions. */
#include "broker/store/backup/other_store.h"

#include <dirent.h>
#include <libgen.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "broker/store/backup/inspect.h"
#include "broker/store/lmdb/lmdb_file.h"
#include "broker/store/store.h"
#include "broker/store/wal/wal.h"

#define IGNORED_BYTES 256 /* for a reason that nobody reads */

static bool has_file(const char *directory, const char *name)
{
    char why[IGNORED_BYTES];
    return file_find(directory, name, why, sizeof why) == 0;
}

static bool has_data_file(const char *directory)
{
    char why[IGNORED_BYTES];
    return folder_find_data(directory, why, sizeof why) == 0;
}

static bool may_be_used(const struct verify *v)
{
    for (enum table table = 0; table < TABLE_COUNT; table++)
        if (v->rows[table] && table_shows_use(table))
            return true;
    return v->problems || v->id_high >> SHARD_BITS;
}

bool folder_has_used_store(const char *directory)
{
    char why[IGNORED_BYTES];
    struct inspection found = {0};
    return has_data_file(directory) &&
           (inspect(&found, directory, why, sizeof why) || may_be_used(&found.verify));
}

bool folder_has_local_copy(const char *directory)
{
    return has_file(directory, COPY_FOLDER "/" DATA_FILE) ||
           has_file(directory, COPY_FOLDER "/" COPY_BOOT_FILE);
}

int folder_remove_unused_store(const char *directory, char *why, size_t why_size)
{
    int lock_fd = -1;
    if (!has_data_file(directory) || folder_has_used_store(directory))
        return 0;
    int error = wal_recover(directory, why, why_size); /* no log may outlive its data file */
    if (!error)
        error = lmdb_file_claim(directory, CLAIM_WRITE, &lock_fd, why, why_size);
    if (error)
        return error;
    file_remove(directory, DATA_FILE);
    close(lock_fd);
    return 0;
}

/* ---- the folders above and below ---- */

/* A store that is being served, or that has another shard, belongs to another broker of this
 * host. The lock file tells our data files from those of other programs that use LMDB. */
static bool has_unserved_jobs(const char *directory, uint32_t shard)
{
    char why[IGNORED_BYTES];
    struct inspection found = {0};
    if (!has_data_file(directory) || !has_file(directory, LOCK_FILE))
        return false;
    int error = inspect(&found, directory, why, sizeof why);
    if (error)
        return error != MUSTER_EINUSE;
    uint64_t id = found.verify.id_high;
    bool other_shard = id >> SHARD_BITS && (id & ((1u << SHARD_BITS) - 1)) != shard;
    return may_be_used(&found.verify) && !other_shard;
}

static int check_neighbour(const char *directory, uint32_t shard, char *why, size_t why_size)
{
    char copy[FILE_PATH_BYTES];
    bool has_jobs = has_unserved_jobs(directory, shard) ||
                    (file_path(copy, directory, COPY_FOLDER, why, why_size) == 0 &&
                     has_unserved_jobs(copy, shard));
    if (!has_jobs)
        return 0;
    snprintf(why, why_size,
             "the data directory has no jobs, but %.150s does: set `data` (--data) to that folder",
             directory);
    return MUSTER_ECONFLICT;
}

static int check_subfolders(const char *data, uint32_t shard, char *why, size_t why_size)
{
    char path[FILE_PATH_BYTES];
    int error = 0;
    DIR *folder = opendir(data);
    if (!folder)
        return 0; /* it is new, or opening the store will say what is wrong */
    for (const struct dirent *entry; !error && (entry = readdir(folder)) != NULL;) {
        bool is_child = strcmp(entry->d_name, ".") != 0 && strcmp(entry->d_name, "..") != 0;
        if (is_child && file_path(path, data, entry->d_name, why, why_size) == 0)
            error = check_neighbour(path, shard, why, why_size);
    }
    closedir(folder);
    return error;
}

/* Only for a folder's first store, since folders that are in use may well be nested. */
static int check_neighbours(const char *data, uint32_t shard, char *why, size_t why_size)
{
    char path[FILE_PATH_BYTES];
    if (has_data_file(data) || folder_has_local_copy(data))
        return 0;
    if (!realpath(data, path))
        snprintf(path, sizeof path, "%s", data);
    int error = check_neighbour(dirname(path), shard, why, why_size);
    return error ? error : check_subfolders(data, shard, why, why_size);
}

/* ---- the checks ---- */

int other_store_check_embedded(const char *data, uint32_t shard, char *why, size_t why_size)
{
    int error = lmdb_file_refuse_copies(data, why, why_size);
    if (error)
        return error;
    if (has_file(data, COPY_BOOT_FILE) && has_file(data, "../" COPY_FOLDER "/" COPY_BOOT_FILE)) {
        snprintf(why, why_size,
                 "%.200s is only the local copy of a database: set `store`, and set `data` "
                 "(--data) to the folder above",
                 data);
        return MUSTER_EINVAL;
    }
    if (!folder_has_local_copy(data) || folder_has_used_store(data))
        return check_neighbours(data, shard, why, why_size);
    snprintf(why, why_size,
             "%.200s belongs to a broker whose jobs are in PostgreSQL: set `store`, or move them "
             "here with musterd --restore postgresql://USER@HOST/DATABASE --data %.200s",
             data, data);
    return MUSTER_ECONFLICT;
}

int other_store_check_database(const char *data, uint32_t shard, char *why, size_t why_size)
{
    if (folder_has_used_store(data))
        snprintf(why, why_size,
                 "the database has no jobs of shard %u, but %.120s has jobs: remove `store`, or "
                 "move them with musterd --restore",
                 shard, data);
    else if (has_file(data, DATA_MOVED) && !folder_has_local_copy(data))
        snprintf(why, why_size,
                 "the jobs of %.120s were moved to PostgreSQL, but this database has no jobs of "
                 "shard %u: check `store` and `shard`",
                 data, shard);
    else
        return check_neighbours(data, shard, why, why_size);
    return MUSTER_ECONFLICT;
}
