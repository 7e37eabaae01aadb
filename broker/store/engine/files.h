/* files.h: files of backups and of the data directory: paths, folders, whole-file checksums. */
#ifndef BROKER_STORE_ENGINE_FILES_H
#define BROKER_STORE_ENGINE_FILES_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "proto/base/err.h"

#define FILE_PATH_BYTES 4096

#define DATA_FILE        "data.mdb"
#define WAL_FILE         "data.wal" /* while a broker runs, and after a crash */
#define LOCK_FILE        "lock"
#define LMDB_LOCK_FILE   "lock.mdb"
#define BACKUP_FILE      "backup.mdb"
#define BACKUP_UNREADY   "backup.mdb.unfinished"
#define MANIFEST_FILE    "MANIFEST"
#define MANIFEST_UNREADY "MANIFEST.unfinished"
#define DATA_UNREADY     "data.mdb.unfinished"
#define DATA_NEW         "data.mdb.new"   /* during the first start */
#define DATA_MOVED       "data.mdb.moved" /* after its jobs were moved to PostgreSQL */

#define COPY_FOLDER    "postgresql" /* has the local copy of a database */
#define COPY_BOOT_FILE "boot"       /* in it: ID of the machine's boot in which the copy was made */

/* A filesystem. */
struct disk {
    uint64_t bytes, free; /* free: for this user */
};
/* Size of a filesystem without a limit, or that does not report one: it is never full. */
#define DISK_UNKNOWN (1ull << 44)

struct disk file_disk(int fd);
/* The filesystem of a folder. */
struct disk folder_disk(const char *directory);

/* Translates an errno value: MUSTER_ENOSPACE for a full disk, MUSTER_EDENIED, or MUSTER_EIO. */
int file_error_of(int error_number);
/* Writes "cannot <what> <path>: <why>" for errno to `why`. Returns MUSTER_ENOTFOUND if the path
 * does not exist, and otherwise file_error_of(errno). */
int file_failed(char *why, size_t why_size, const char *what, const char *path);
/* Builds directory/name. Returns MUSTER_EINVAL if it is too long. */
int file_path(char ret[FILE_PATH_BYTES], const char *directory, const char *name, char *why,
              size_t why_size) MUSTER_MUSTCHECK;
/* Returns 0 if directory/name exists, and MUSTER_ENOTFOUND, without touching `why`, if it does not.
 * After any other error, it may exist. */
int file_find(const char *directory, const char *name, char *why, size_t why_size) MUSTER_MUSTCHECK;
/* The same for the data file; an empty one, or a link to nothing, is not found. */
int folder_find_data(const char *directory, char *why, size_t why_size) MUSTER_MUSTCHECK;

/* Like file_make_data_directory(), but also creates the parents, and accepts an existing one. */
int folder_create(const char *directory, char *why, size_t why_size) MUSTER_MUSTCHECK;
/* Provides an empty folder. An existing one may only contain lost+found, .gitignore and the file
 * `besides` (or NULL). A missing one is created (0700) if its parent exists; then *ret_made is
 * true. */
int folder_for_new(const char *directory, const char *besides, bool *ret_made, char *why,
                   size_t why_size) MUSTER_MUSTCHECK;

/* Called from time to time by file_copy() and file_sum() with the bytes done so far. If it returns
 * an error, they stop and return it. */
typedef int file_step(void *user, uint64_t bytes);

/* Computes the size and CRC-32C of a file. `step` may be NULL. */
int file_sum(const char *path, uint64_t *ret_bytes, uint32_t *ret_sum, file_step *step, void *user,
             char *why, size_t why_size) MUSTER_MUSTCHECK;
/* Copies a file to a new one (0600) and syncs it. The checksum is that of the bytes read. */
int file_copy(const char *from, const char *to, uint64_t *ret_bytes, uint32_t *ret_sum,
              file_step *step, void *user, char *why, size_t why_size) MUSTER_MUSTCHECK;
/* Writes a small new file (0600) and syncs it. If that fails, the file is removed. */
int file_write(const char *path, const char *text, size_t len, char *why,
               size_t why_size) MUSTER_MUSTCHECK;
int file_sync(const char *path, char *why, size_t why_size) MUSTER_MUSTCHECK;
/* Renames directory/from to directory/to. */
int file_rename(const char *directory, const char *from, const char *to, char *why,
                size_t why_size) MUSTER_MUSTCHECK;
/* Deletes directory/name if it can. */
void file_remove(const char *directory, const char *name);
/* Deletes the files of a data directory, and the directory itself if nothing else is in it. */
void folder_remove_data(const char *directory);

#endif
