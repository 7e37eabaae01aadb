/* lmdb_file.c: locks a data directory and preallocates its data file.
 *
 * Uses flock() on a separate file, because LMDB would let a second process share the data. The
 * kernel releases the lock when the process ends, even after kill -9, so it is never stale. */
#include "broker/store/lmdb/lmdb_file.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <linux/fs.h>
#include <linux/magic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/vfs.h>
#include <unistd.h>

#include "broker/store/engine/files.h"
#include "proto/base/os/file.h"

/* Network filesystems do not reliably support memory maps, or locks that are released when their
 * process ends. */
static const char *network_filesystem(const char *path)
{
    static const struct {
        uint32_t magic;
        const char *name;
    } known[] = {{0x6969, "NFS"},      {0x517B, "SMB"},       {0xFF534D42, "CIFS"},
                 {0xFE534D42, "SMB"},  {0x01021997, "9P"},    {0x00C36400, "Ceph"},
                 {0x5346414F, "AFS"},  {0x73757245, "Coda"},  {0x0BD00BD0, "Lustre"},
                 {0x47504653, "GPFS"}, {0x7461636F, "OCFS2"}, {0x564C, "NCP"},
                 {0x01161970, "GFS2"}};
    struct statfs fs;
    if (statfs(path, &fs) != 0)
        return NULL;
    for (size_t i = 0; i < sizeof(known) / sizeof(known[0]); i++)
        if ((uint32_t)fs.f_type == known[i].magic)
            return known[i].name;
    return NULL;
}

/* The files in a data directory. */
static const char *const names[] = {DATA_FILE, WAL_FILE, LMDB_LOCK_FILE, LOCK_FILE};
#define NAME_COUNT (sizeof(names) / sizeof(names[0]))

/* Reports the file's owner: usually, root has created it. */
static int check_access(const char *directory, const char *name, int mode, char *why,
                        size_t why_size)
{
    char path[FILE_PATH_BYTES];
    int error = file_path(path, directory, name, why, why_size);
    if (error || faccessat(AT_FDCWD, path, mode, AT_EACCESS) == 0 || errno == ENOENT)
        return error;
    bool denied = errno == EACCES;
    error = file_failed(why, why_size, "use", path);
    if (denied)
        file_name_other_owner(path, directory, why, why_size);
    return error;
}

int lmdb_file_check_directory(const char *directory, enum claim_mode mode, char *why,
                              size_t why_size)
{
    char copy[FILE_PATH_BYTES], *existing = copy;
    int wanted = mode == CLAIM_READ ? R_OK : R_OK | W_OK;
    int error = check_access(directory, "", wanted | X_OK, why, why_size);
    for (size_t i = 0; i < NAME_COUNT && !error; i++)
        error = check_access(directory, names[i], wanted, why, why_size);
    if (error)
        return error;
    snprintf(copy, sizeof copy, "%s", directory);
    while (mode == CLAIM_WRITE && access(existing, F_OK) != 0 && strcmp(existing, ".") != 0)
        existing = dirname(existing);
    if (mode == CLAIM_WRITE && faccessat(AT_FDCWD, existing, W_OK | X_OK, AT_EACCESS) != 0)
        return file_failed(why, why_size, "create the directory", directory);
    const char *network = network_filesystem(existing);
    if (network)
        snprintf(why, why_size,
                 "%s is on %s, a network filesystem: use a directory on a local disk", directory,
                 network);
    return network ? MUSTER_EINVAL : 0;
}

void lmdb_file_hand_over(const char *directory)
{
    struct stat folder, st;
    int fd = geteuid() == 0 ? open(directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC) : -1;
    if (fd < 0)
        return;
    for (size_t i = 0; i < NAME_COUNT && fstat(fd, &folder) == 0; i++)
        if (fstatat(fd, names[i], &st, AT_SYMLINK_NOFOLLOW) == 0 && S_ISREG(st.st_mode) &&
            st.st_uid == 0 && folder.st_uid != 0)
            (void)!fchownat(fd, names[i], folder.st_uid, folder.st_gid, AT_SYMLINK_NOFOLLOW);
    close(fd);
}

static void read_holder(int fd, char *out, size_t out_size)
{
    ssize_t n = pread(fd, out, out_size - 1, 0);
    out[n > 0 ? n : 0] = '\0';
    out[strspn(out, "0123456789")] = '\0';
}

/* On a read-only filesystem, an existing lock file can still be locked. If there is none, nobody
 * can create one either: *ret_fd is -1. */
static int open_lock(int directory_fd, enum claim_mode mode, int *ret_fd)
{
    *ret_fd = openat(directory_fd, LOCK_FILE, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
    if (*ret_fd >= 0 || errno != EROFS || mode != CLAIM_READ)
        return *ret_fd < 0 ? -1 : 0;
    *ret_fd = openat(directory_fd, LOCK_FILE, O_RDONLY | O_CLOEXEC);
    return *ret_fd < 0 && errno != ENOENT ? -1 : 0;
}

static int take_lock(int directory_fd, const char *directory, enum claim_mode mode, int *ret_fd,
                     char *why, size_t why_size)
{
    int fd;
    if (open_lock(directory_fd, mode, &fd) != 0)
        return file_failed(why, why_size, "open the lock file in", directory);
    if (fd >= 0 && flock(fd, LOCK_EX | LOCK_NB) != 0) {
        int error = MUSTER_EINUSE;
        if (errno == EWOULDBLOCK) {
            char holder[24];
            read_holder(fd, holder, sizeof(holder));
            snprintf(why, why_size,
                     "%s is in use by process %s: stop that process, or use another directory",
                     directory, holder[0] ? holder : "(unknown)");
        } else {
            error = file_failed(why, why_size, "lock", directory);
        }
        close(fd);
        return error;
    }
    char text[24];
    int length = snprintf(text, sizeof(text), "%ld\n", (long)getpid());
    /* The process ID is only for people. On a full disk, the lock works without it. */
    if (fd >= 0 && (ftruncate(fd, 0) != 0 || pwrite(fd, text, (size_t)length, 0) != length))
        errno = 0;
    *ret_fd = fd;
    return 0;
}

/* Creating a new store here would hide that the jobs are elsewhere. */
int lmdb_file_refuse_copies(const char *directory, char *why, size_t why_size)
{
    static const struct {
        const char *file, *text;
    } rows[] = {
        {MANIFEST_FILE, "is a backup: restore it into another directory with musterd --restore"},
        {BACKUP_FILE, "contains an unfinished backup; use another directory"},
        {BACKUP_UNREADY, "contains an unfinished backup; use another directory"},
        {DATA_UNREADY, "contains an unfinished restore; empty it and restore again"},
        {DATA_MOVED,
         "contains only an old copy of jobs that were moved to PostgreSQL: set `store`, or move "
         "them back with musterd --restore postgresql://USER@HOST/DATABASE"},
        {WAL_FILE, "has " WAL_FILE ", but the " DATA_FILE
                   " that goes with it is missing or empty: put that file back, or recover the "
                   "jobs in the log with musterd --salvage"},
    };
    int error = folder_find_data(directory, why, why_size);
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]) && error == MUSTER_ENOTFOUND; i++) {
        error = file_find(directory, rows[i].file, why, why_size);
        if (!error) {
            snprintf(why, why_size, "%s %s", directory, rows[i].text);
            return MUSTER_EINVAL;
        }
    }
    if (error == MUSTER_EDENIED) /* this says who owns the directory */
        (void)check_access(directory, "", X_OK, why, why_size);
    return error == MUSTER_ENOTFOUND ? 0 : error;
}

/* Btrfs writes changed data to new blocks. A full disk has none, so jobs could not end.
 * The number of this request is too large for the int that musl's ioctl() takes. */
static bool takes_new_blocks(int fd, int *ret_flags)
{
    struct statfs fs;
    return fstatfs(fd, &fs) == 0 && (uint32_t)fs.f_type == BTRFS_SUPER_MAGIC &&
           syscall(SYS_ioctl, fd, FS_IOC_GETFLAGS, ret_flags) == 0 && !(*ret_flags & FS_NOCOW_FL);
}

/* New files inherit this from their directory. It also disables btrfs checksums, but the store has
 * its own. */
static void write_in_place(int directory_fd)
{
    int flags;
    if (!takes_new_blocks(directory_fd, &flags))
        return;
    flags = (flags & ~FS_COMPR_FL) | FS_NOCOW_FL;
    (void)ioctl(directory_fd, FS_IOC_SETFLAGS, &flags);
}

bool lmdb_file_takes_new_blocks(const char *directory)
{
    char path[FILE_PATH_BYTES], why[64];
    int flags, error = file_path(path, directory, DATA_FILE, why, sizeof(why));
    int fd = error ? -1 : open(path, O_RDONLY | O_CLOEXEC);
    bool takes = fd >= 0 && takes_new_blocks(fd, &flags);
    if (fd >= 0)
        close(fd);
    return takes;
}

int lmdb_file_claim(const char *directory, enum claim_mode mode, int *ret_fd, char *why,
                    size_t why_size)
{
    int error = mode == CLAIM_READ ? 0 : folder_create(directory, why, why_size);
    if (!error)
        error = lmdb_file_check_directory(directory, mode, why, why_size);
    if (error)
        return error;
    int fd = open(directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0)
        return file_failed(why, why_size, "open", directory);
    if (mode == CLAIM_WRITE)
        write_in_place(fd);
    error = take_lock(fd, directory, mode, ret_fd, why, why_size);
    close(fd);
    if (!error)
        lmdb_file_hand_over(directory);
    return error;
}

void lmdb_file_clear(const char *directory)
{
    char why[64];
    if (folder_find_data(directory, why, sizeof why) == 0)
        file_remove(directory, DATA_UNREADY);
}

/* Closes `fd`, and opens its parent if we may have created it there. Otherwise returns -1. */
static int step_up(int fd)
{
    struct stat child, st;
    int parent = openat(fd, "..", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (parent >= 0 &&
        (fstat(fd, &child) != 0 || fstat(parent, &st) != 0 || st.st_dev != child.st_dev ||
         st.st_ino == child.st_ino || faccessat(parent, ".", W_OK, AT_EACCESS) != 0)) {
        close(parent);
        parent = -1;
    }
    close(fd);
    return parent;
}

/* Any of the directories above may be new, too, even if an earlier process has created it. */
int lmdb_file_sync_directory(const char *directory, char *why, size_t why_size)
{
    int fd = open(directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0)
        return file_failed(why, why_size, "open", directory);
    int error = fsync(fd) == 0 ? 0 : file_failed(why, why_size, "sync", directory);
    while ((fd = step_up(fd)) >= 0)
        if (!error && fsync(fd) != 0 && errno != EINVAL)
            error = file_failed(why, why_size, "sync a parent of", directory);
    return error;
}

uint64_t lmdb_file_size(int data_fd, struct disk *ret_disk)
{
    struct stat st;
    *ret_disk = file_disk(data_fd);
    return fstat(data_fd, &st) == 0 ? (uint64_t)st.st_size : 0;
}

uint64_t lmdb_file_grow(int data_fd, uint64_t bytes, struct disk *ret_disk)
{
    uint64_t size = lmdb_file_size(data_fd, ret_disk);
    if (size >= bytes || ret_disk->free < bytes - size)
        return size;
    /* posix_fallocate() would write zeros if the filesystem does not support preallocation. */
    if (fallocate(data_fd, 0, (off_t)size, (off_t)(bytes - size)) != 0) {
        if (file_error_of(errno) == MUSTER_ENOSPACE) /* rather than unsupported */
            ret_disk->free = 0; /* a quota, or space that is reserved for metadata */
        return size;
    }
    ret_disk->free -= bytes - size;
    return bytes;
}
