/* other_store.c: see other_store.h. It needs no marker file, so it also protects the folders of
 * older versions. */
#include "broker/store/backup/other_store.h"

#include <stdio.h>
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

int other_store_check_embedded(const char *data, char *why, size_t why_size)
{
    int error = lmdb_file_refuse_copies(data, why, why_size);
    if (error)
        return error;
    if (has_file(data, COPY_BOOT_FILE) && has_file(data, "../" COPY_FOLDER "/" COPY_BOOT_FILE)) {
        snprintf(why, why_size,
                 "%.200s is only the local copy of a database: set `store`, and set `data` "
                 "(--data) to the parent directory",
                 data);
        return MUSTER_EINVAL;
    }
    if (!folder_has_local_copy(data) || folder_has_used_store(data))
        return 0;
    snprintf(why, why_size,
             "%.200s was last used with PostgreSQL: set `store`, or move the jobs "
             "here with musterd --restore postgresql://USER@HOST/DATABASE --data %.200s",
             data, data);
    return MUSTER_ECONFLICT;
}

int other_store_check_database(const char *data, uint32_t shard, char *why, size_t why_size)
{
    if (folder_has_used_store(data))
        snprintf(why, why_size,
                 "the database has no jobs for shard %u, but %.120s has jobs: remove `store`, or "
                 "move them with musterd --restore",
                 shard, data);
    else if (has_file(data, DATA_MOVED) && !folder_has_local_copy(data))
        snprintf(why, why_size,
                 "the jobs in %.120s were moved to PostgreSQL, but this database has no jobs for "
                 "shard %u: check `store` and `shard`",
                 data, shard);
    else
        return 0;
    return MUSTER_ECONFLICT;
}
