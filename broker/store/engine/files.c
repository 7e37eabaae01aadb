/* files.c: see files.h. Files are read with read(), so that disk errors are returned instead of
 * raising SIGBUS. */
#include "broker/store/engine/files.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "proto/base/crc32c.h"
#include "proto/base/os/file.h"

#define PIECE_BYTES (1u << 20)

int file_error_of(int error_number)
{
    switch (error_number) {
    case ENOSPC:
    case EDQUOT:
    case EFBIG:
        return MUSTER_ENOSPACE;
    case EACCES:
    case EPERM:
    case EROFS:
        return MUSTER_EDENIED;
    default:
        return MUSTER_EIO;
    }
}

int file_failed(char *why, size_t why_size, const char *what, const char *path)
{
    int saved = errno;
    snprintf(why, why_size, "cannot %s %.180s: %s", what, path, strerror(saved));
    return saved == ENOENT || saved == ENOTDIR ? MUSTER_ENOTFOUND : file_error_of(saved);
}

static struct disk disk_of(int rc, const struct statvfs *fs)
{
    if (rc != 0 || fs->f_blocks == 0)
        return (struct disk){DISK_UNKNOWN, DISK_UNKNOWN};
    return (struct disk){(uint64_t)fs->f_blocks * fs->f_frsize,
                         (uint64_t)fs->f_bavail * fs->f_frsize};
}

struct disk file_disk(int fd)
{
    struct statvfs fs;
    return disk_of(fstatvfs(fd, &fs), &fs);
}

struct disk folder_disk(const char *directory)
{
    struct statvfs fs;
    return disk_of(statvfs(directory, &fs), &fs);
}

int file_path(char ret[FILE_PATH_BYTES], const char *directory, const char *name, char *why,
              size_t why_size)
{
    if (snprintf(ret, FILE_PATH_BYTES, "%s/%s", directory, name) < FILE_PATH_BYTES)
        return 0;
    snprintf(why, why_size, "the path is longer than %d bytes", FILE_PATH_BYTES - 1);
    return MUSTER_EINVAL;
}

int file_find(const char *directory, const char *name, char *why, size_t why_size)
{
    struct stat st;
    char path[FILE_PATH_BYTES];
    int error = file_path(path, directory, name, why, why_size);
    if (error || lstat(path, &st) == 0)
        return error;
    return errno == ENOENT || errno == ENOTDIR ? MUSTER_ENOTFOUND
                                               : file_failed(why, why_size, "access", path);
}

int folder_find_data(const char *directory, char *why, size_t why_size)
{
    struct stat st;
    char path[FILE_PATH_BYTES];
    int error = file_path(path, directory, DATA_FILE, why, why_size);
    if (error)
        return error;
    if (stat(path, &st) == 0)
        return st.st_size ? 0 : MUSTER_ENOTFOUND;
    return errno == ENOENT || errno == ENOTDIR ? MUSTER_ENOTFOUND
                                               : file_failed(why, why_size, "access", path);
}

/* Fails if the folder has any entry except `besides`. The root of a filesystem may have
 * lost+found, and a data directory its GITIGNORE_FILE. */
static int check_empty(const char *directory, const char *besides, char *why, size_t why_size)
{
    DIR *d = opendir(directory);
    if (!d)
        return file_failed(why, why_size, "open", directory);
    int error = 0;
    for (struct dirent *e; !error && (errno = 0, e = readdir(d)) != NULL;) {
        if (strcmp(e->d_name, ".") == 0 || strcmp(e->d_name, "..") == 0 ||
            strcmp(e->d_name, "lost+found") == 0 || strcmp(e->d_name, GITIGNORE_FILE) == 0 ||
            (besides && strcmp(e->d_name, besides) == 0))
            continue;
        bool unready = strstr(e->d_name, ".unfinished") ||
                       (strcmp(e->d_name, BACKUP_FILE) == 0 &&
                        file_find(directory, MANIFEST_FILE, why, why_size) == MUSTER_ENOTFOUND);
        snprintf(why, why_size, "%.120s is not empty: it contains %.60s%s", directory, e->d_name,
                 unready ? ", left over from an unfinished copy; remove it" : "");
        error = MUSTER_EINVAL;
    }
    if (!error && errno)
        error = file_failed(why, why_size, "read", directory);
    closedir(d);
    return error;
}

int folder_create(const char *directory, char *why, size_t why_size)
{
    char *path = strdup(directory);
    if (!path) {
        snprintf(why, why_size, "out of memory");
        return MUSTER_ENOMEM;
    }
    int error = 0;
    for (char *p = path + 1; !error; p++) {
        char at = *p;
        if (at != '/' && at != '\0')
            continue;
        bool last = p[strspn(p, "/")] == '\0';
        *p = '\0';
        if ((last ? file_make_data_directory(path) : mkdir(path, 0700)) != 0 && errno != EEXIST)
            error = file_failed(why, why_size, "create the directory", path);
        *p = at;
        if (at == '\0')
            break;
    }
    free(path);
    return error;
}

int folder_for_new(const char *directory, const char *besides, bool *ret_made, char *why,
                   size_t why_size)
{
    struct stat st;
    *ret_made = false;
    if (stat(directory, &st) == 0) {
        if (S_ISDIR(st.st_mode))
            return check_empty(directory, besides, why, why_size);
        snprintf(why, why_size, "%.180s is not a directory", directory);
        return MUSTER_EINVAL;
    }
    if (mkdir(directory, 0700) == 0) {
        *ret_made = true;
        return 0;
    }
    if (errno != ENOENT)
        return file_failed(why, why_size, "create", directory);
    snprintf(why, why_size, "cannot create %.150s: its parent directory does not exist", directory);
    return MUSTER_ENOTFOUND;
}

static int write_all(int fd, const uint8_t *at, size_t left)
{
    while (left) {
        ssize_t n = write(fd, at, left);
        if (n < 0 && errno == EINTR)
            continue;
        if (n <= 0)
            return -1;
        at += n;
        left -= (size_t)n;
    }
    return 0;
}

struct stream {
    int from, to; /* `to` is -1 to compute only the checksum */
    const char *from_path, *to_path;
    uint64_t bytes;
    uint32_t sum;
};

static int pump(struct stream *s, file_step *step, void *user, char *why, size_t why_size)
{
    uint8_t *piece = malloc(PIECE_BYTES);
    int error = piece ? 0 : MUSTER_ENOMEM;
    if (error)
        snprintf(why, why_size, "out of memory");
    while (!error) {
        ssize_t n = read(s->from, piece, PIECE_BYTES);
        if (n < 0 && errno == EINTR)
            continue;
        if (n < 0)
            error = file_failed(why, why_size, "read", s->from_path);
        if (n <= 0)
            break;
        s->sum = crc32c(s->sum, piece, (size_t)n);
        if (s->to >= 0 && write_all(s->to, piece, (size_t)n) != 0)
            error = file_failed(why, why_size, "write", s->to_path);
        s->bytes += (uint64_t)n;
        if (!error && step)
            error = step(user, s->bytes);
    }
    free(piece);
    return error;
}

int file_sum(const char *path, uint64_t *ret_bytes, uint32_t *ret_sum, file_step *step, void *user,
             char *why, size_t why_size)
{
    struct stream s = {.to = -1, .from_path = path};
    s.from = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    if (s.from < 0)
        return file_failed(why, why_size, "open", path);
    int error = pump(&s, step, user, why, why_size);
    close(s.from);
    *ret_bytes = s.bytes;
    *ret_sum = s.sum;
    return error;
}

static int open_new(const char *path, char *why, size_t why_size, int *ret)
{
    *ret = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    return *ret < 0 ? file_failed(why, why_size, "create", path) : 0;
}

/* Also reports errors that only close() returns. */
static int close_synced(int fd, const char *path, int error, char *why, size_t why_size)
{
    if (!error && fsync(fd) != 0)
        error = file_failed(why, why_size, "sync", path);
    if (close(fd) != 0 && !error)
        error = file_failed(why, why_size, "close", path);
    return error;
}

int file_copy(const char *from, const char *to, uint64_t *ret_bytes, uint32_t *ret_sum,
              file_step *step, void *user, char *why, size_t why_size)
{
    struct stream s = {.to = -1, .from_path = from, .to_path = to};
    s.from = open(from, O_RDONLY | O_CLOEXEC);
    if (s.from < 0)
        return file_failed(why, why_size, "open", from);
    int error = open_new(to, why, why_size, &s.to);
    if (!error) {
        error = pump(&s, step, user, why, why_size);
        error = close_synced(s.to, to, error, why, why_size);
    }
    close(s.from);
    *ret_bytes = s.bytes;
    *ret_sum = s.sum;
    return error;
}

int file_write(const char *path, const char *text, size_t len, char *why, size_t why_size)
{
    int fd;
    int error = open_new(path, why, why_size, &fd);
    if (error)
        return error;
    if (write_all(fd, (const uint8_t *)text, len) != 0)
        error = file_failed(why, why_size, "write", path);
    error = close_synced(fd, path, error, why, why_size);
    if (error)
        (void)unlink(path);
    return error;
}

int file_sync(const char *path, char *why, size_t why_size)
{
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return file_failed(why, why_size, "open", path);
    return close_synced(fd, path, 0, why, why_size);
}

int file_rename(const char *directory, const char *from, const char *to, char *why, size_t why_size)
{
    char old[FILE_PATH_BYTES], new[FILE_PATH_BYTES];
    int error = file_path(old, directory, from, why, why_size);
    if (!error)
        error = file_path(new, directory, to, why, why_size);
    if (!error && rename(old, new) != 0)
        error = file_failed(why, why_size, "rename", old);
    return error;
}

void file_remove(const char *directory, const char *name)
{
    char path[FILE_PATH_BYTES], why[64];
    if (file_path(path, directory, name, why, sizeof why) == 0)
        (void)unlink(path);
}

void folder_remove_data(const char *directory)
{
    file_remove(directory, DATA_FILE);
    file_remove(directory, WAL_FILE);
    file_remove(directory, DATA_UNREADY);
    file_remove(directory, DATA_NEW);
    file_remove(directory, LMDB_LOCK_FILE);
    file_remove(directory, LOCK_FILE);
    file_remove(directory, GITIGNORE_FILE);
    (void)rmdir(directory);
}
