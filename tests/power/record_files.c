/* record_files.c: preloaded into a broker (LD_PRELOAD), appends what it does to files, and the
 * frames that it sends, to the file $RECORD_FILE. recording.py reads it.
 *
 * Syncs are recorded and take a moment, but are not carried out. With $RECORD_KILL_AT=N, the
 * process is killed in its N-th sync. A call that is missing here does not go unnoticed: the test
 * compares the replayed recording with the real files. */
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <limits.h>
#include <pthread.h>
#include <signal.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <time.h>
#include <unistd.h>
#include <zmq.h>

#define REAL(name) ((__typeof__(&(name)))dlsym(RTLD_NEXT, #name))
#define SYNC_NS    1000000 /* long enough for an early answer to overtake the sync */

/* Files and directories are given by their inode numbers. */
enum kind {
    WRITE,        /* file, offset; the bytes */
    SYNCED_WRITE, /* the same, with O_DSYNC */
    ZERO,         /* file, offset, length */
    MAP,          /* file, offset, length: shared and writable */
    TRUNCATE,     /* file, size */
    EXTEND,       /* file, least size */
    SYNC,         /* file or directory, size of the recording when the sync began */
    LINK,         /* directory, file; the name */
    MKDIR,        /* directory, new directory; the name */
    UNLINK,       /* directory; the name */
    RENAME,       /* old directory, new directory; both names with a slash between them */
    SENT,         /* the frame */
};

struct head {
    uint64_t kind, inode, a, b, bytes;
};

static int record_fd = -1;
static dev_t device;
static atomic_long syncs_left;
/* This lock is held from a change until it is recorded, so that the recording has the real order. A
 * file lock on the recording is held as long. A kill waits for one of the two locks, so no change
 * goes unrecorded. */
static pthread_mutex_t order = PTHREAD_RECURSIVE_MUTEX_INITIALIZER_NP;
static int depth; /* how often the recursive lock `order` is held */

__attribute__((constructor)) static void open_recording(void)
{
    struct stat st;
    const char *path = getenv("RECORD_FILE"), *kill_at = getenv("RECORD_KILL_AT");
    record_fd = (int)syscall(SYS_openat, AT_FDCWD, path, O_WRONLY | O_APPEND | O_CLOEXEC);
    if (fstat(record_fd, &st) != 0)
        abort();
    device = st.st_dev;
    syncs_left = kill_at ? strtol(kill_at, NULL, 10) : 0;
}

static void lock_recording(void)
{
    pthread_mutex_lock(&order);
    if (depth++ == 0 && record_fd >= 0)
        (void)flock(record_fd, LOCK_EX);
}

static int unlock_recording(int result)
{
    if (--depth == 0 && record_fd >= 0)
        (void)flock(record_fd, LOCK_UN);
    pthread_mutex_unlock(&order);
    return result;
}

static void append_record(struct head head, const void *data)
{
    const struct iovec parts[] = {{&head, sizeof(head)}, {(void *)data, head.bytes}};
    if (!head.inode && head.kind != SENT)
        return;
    lock_recording();
    if (syscall(SYS_writev, record_fd, parts, 2) != (long)(sizeof(head) + head.bytes))
        abort();
    unlock_recording(0);
}

/* Returns the path's inode number, or 0 if it is missing, on another filesystem, or neither a file
 * nor a directory. */
static uint64_t inode_at(int directory, const char *path)
{
    struct stat st;
    int saved = errno;
    bool ours = fstatat(directory, path, &st, AT_EMPTY_PATH) == 0 && st.st_dev == device &&
                (S_ISREG(st.st_mode) || S_ISDIR(st.st_mode));
    errno = saved;
    return ours ? st.st_ino : 0;
}

/* ---- contents ---- */

/* `offset` is -1 for the position of the descriptor. */
ssize_t pwritev2(int fd, const struct iovec *parts, int count, off_t offset, int flags)
{
    uint64_t file = inode_at(fd, "");
    if (!file)
        return syscall(SYS_pwritev2, fd, parts, count, offset, 0L, flags);
    lock_recording();
    ssize_t written = syscall(SYS_pwritev2, fd, parts, count, offset, 0L, flags);
    size_t left = written > 0 ? (size_t)written : 0, filled = 0;
    char *bytes = left ? malloc(left) : NULL;
    for (const struct iovec *part = parts; bytes && filled < left; part++) {
        size_t length = part->iov_len < left - filled ? part->iov_len : left - filled;
        memcpy(bytes + filled, part->iov_base, length);
        filled += length;
    }
    if (bytes) {
        bool synced = fcntl(fd, F_GETFL) & O_DSYNC || flags & (RWF_DSYNC | RWF_SYNC);
        off_t at = offset < 0 ? lseek(fd, 0, SEEK_CUR) - written : offset;
        append_record((struct head){synced ? SYNCED_WRITE : WRITE, file, (uint64_t)at, 0, left},
                      bytes);
    }
    free(bytes);
    unlock_recording(0);
    return written;
}

ssize_t pwritev(int fd, const struct iovec *parts, int count, off_t offset)
{
    return pwritev2(fd, parts, count, offset, 0);
}

ssize_t writev(int fd, const struct iovec *parts, int count)
{
    return pwritev2(fd, parts, count, -1, 0);
}

ssize_t pwrite(int fd, const void *data, size_t bytes, off_t offset)
{
    return pwritev2(fd, &(struct iovec){(void *)data, bytes}, 1, offset, 0);
}

ssize_t write(int fd, const void *data, size_t bytes)
{
    return pwrite(fd, data, bytes, -1);
}

static int record_change(int result, enum kind kind, uint64_t file, off_t a, off_t b)
{
    if (result == 0)
        append_record((struct head){kind, file, (uint64_t)a, (uint64_t)b, 0}, NULL);
    return result;
}

int ftruncate(int fd, off_t size)
{
    lock_recording();
    return unlock_recording(
        record_change(REAL(ftruncate)(fd, size), TRUNCATE, inode_at(fd, ""), size, 0));
}

int truncate(const char *path, off_t size)
{
    lock_recording();
    return unlock_recording(
        record_change(REAL(truncate)(path, size), TRUNCATE, inode_at(AT_FDCWD, path), size, 0));
}

int fallocate(int fd, int mode, off_t offset, off_t length)
{
    lock_recording();
    int result = REAL(fallocate)(fd, mode, offset, length);
    if (!(mode & FALLOC_FL_KEEP_SIZE))
        record_change(result, EXTEND, inode_at(fd, ""), offset + length, 0);
    if (mode & (FALLOC_FL_PUNCH_HOLE | FALLOC_FL_ZERO_RANGE))
        record_change(result, ZERO, inode_at(fd, ""), offset, length);
    return unlock_recording(result);
}

int posix_fallocate(int fd, off_t offset, off_t length)
{
    return fallocate(fd, 0, offset, length) == 0 ? 0 : errno;
}

/* This uses the raw system call, since sanitizers call mmap() before they are initialized. */
void *mmap(void *address, size_t length, int protection, int flags, int fd, off_t offset)
{
    if (fd >= 0 && protection & PROT_WRITE && flags & MAP_SHARED)
        record_change(0, MAP, inode_at(fd, ""), offset, (off_t)length);
    // NOLINTNEXTLINE(performance-no-int-to-ptr): the system call returns an address
    return (void *)syscall(SYS_mmap, address, length, protection, flags, fd, offset);
}

int fsync(int fd)
{
    struct stat st;
    if (fstat(record_fd, &st) != 0 || fcntl(fd, F_GETFD) < 0)
        return -1;
    if (--syncs_left == 0) {
        lock_recording();
        (void)raise(SIGKILL);
    }
    (void)nanosleep(&(struct timespec){.tv_nsec = SYNC_NS}, NULL);
    return record_change(0, SYNC, inode_at(fd, ""), st.st_size, 0);
}

/* fdatasync() differs from fsync() only for timestamps, on which nothing here depends. */
int fdatasync(int fd)
{
    return fsync(fd);
}

/* ---- names ---- */

struct entry {
    uint64_t directory;
    char name[NAME_MAX + 1];
};

static struct entry entry_at(int directory, const char *path)
{
    struct entry entry;
    char copy[PATH_MAX];
    (void)snprintf(copy, sizeof(copy), "%s", path);
    (void)snprintf(entry.name, sizeof(entry.name), "%s", basename(copy));
    entry.directory = inode_at(directory, dirname(copy));
    return entry;
}

static int record_entry_change(int result, enum kind kind, int directory, const char *path)
{
    if (result < 0)
        return result;
    struct entry entry = entry_at(directory, path);
    append_record(
        (struct head){kind, entry.directory, inode_at(directory, path), 0, strlen(entry.name)},
        entry.name);
    return result;
}

static int open_and_record(int directory, const char *path, int flags, va_list rest)
{
    mode_t mode = flags & O_CREAT ? va_arg(rest, mode_t) : 0;
    lock_recording();
    bool is_new = flags & O_CREAT && !inode_at(directory, path);
    int fd = (int)syscall(SYS_openat, directory, path, flags, mode);
    if (is_new)
        record_entry_change(fd, LINK, directory, path);
    else if (fd >= 0 && flags & O_TRUNC)
        record_change(0, TRUNCATE, inode_at(fd, ""), 0, 0);
    return unlock_recording(fd);
}

int openat(int directory, const char *path, int flags, ...)
{
    va_list rest;
    va_start(rest, flags);
    int fd = open_and_record(directory, path, flags, rest);
    va_end(rest);
    return fd;
}

int open(const char *path, int flags, ...)
{
    va_list rest;
    va_start(rest, flags);
    int fd = open_and_record(AT_FDCWD, path, flags, rest);
    va_end(rest);
    return fd;
}

int mkdirat(int directory, const char *path, mode_t mode)
{
    lock_recording();
    return unlock_recording(
        record_entry_change(REAL(mkdirat)(directory, path, mode), MKDIR, directory, path));
}

int linkat(int from, const char *old, int to, const char *new, int flags)
{
    lock_recording();
    return unlock_recording(
        record_entry_change(REAL(linkat)(from, old, to, new, flags), LINK, to, new));
}

int unlinkat(int directory, const char *path, int flags)
{
    lock_recording();
    return unlock_recording(
        record_entry_change(REAL(unlinkat)(directory, path, flags), UNLINK, directory, path));
}

int renameat(int from, const char *old, int to, const char *new)
{
    char names[2 * (NAME_MAX + 1)];
    struct entry before = entry_at(from, old), after = entry_at(to, new);
    int length = snprintf(names, sizeof(names), "%s/%s", before.name, after.name);
    lock_recording();
    int result = REAL(renameat)(from, old, to, new);
    if (result == 0)
        append_record((struct head){RENAME, before.directory, after.directory, 0, (size_t)length},
                      names);
    return unlock_recording(result);
}

int mkdir(const char *path, mode_t mode)
{
    return mkdirat(AT_FDCWD, path, mode);
}

int link(const char *old, const char *new)
{
    return linkat(AT_FDCWD, old, AT_FDCWD, new, 0);
}

int unlink(const char *path)
{
    return unlinkat(AT_FDCWD, path, 0);
}

int rmdir(const char *path)
{
    return unlinkat(AT_FDCWD, path, AT_REMOVEDIR);
}

int rename(const char *old, const char *new)
{
    return renameat(AT_FDCWD, old, AT_FDCWD, new);
}

/* ---- frames: an acknowledgement counts from the moment that the broker lets go of it ---- */

int zmq_msg_send(zmq_msg_t *frame, void *socket, int flags)
{
    append_record((struct head){.kind = SENT, .bytes = zmq_msg_size(frame)}, zmq_msg_data(frame));
    return REAL(zmq_msg_send)(frame, socket, flags);
}
