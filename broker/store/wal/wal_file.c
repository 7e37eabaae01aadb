/* wal_file.c: a record starts at a block: CRC-32C of the rest (4 bytes), length of the changes (4),
 * file (8), round (8), changes. Numbers are little-endian. The first block has an empty record of
 * round 0, and is never written again. */
#include "broker/store/wal/wal_file.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/random.h>
#include <unistd.h>

#include "broker/store/engine/files.h"
#include "broker/store/lmdb/lmdb_file.h"
#include "broker/store/tables/codec.h"
#include "proto/base/crc32c.h"

#define RECORD_MAX (WAL_HEAD_BYTES + WAL_CHANGES_MAX)
#define SUM_BYTES  4

static size_t record_bytes(size_t changes)
{
    return (WAL_HEAD_BYTES + changes + WAL_BLOCK_BYTES - 1) / WAL_BLOCK_BYTES * WAL_BLOCK_BYTES;
}

static uint32_t checksum(const uint8_t *record, size_t changes)
{
    return crc32c(0, record + SUM_BYTES, WAL_HEAD_BYTES - SUM_BYTES + changes);
}

/* ---- writing ---- */

/* Some filesystems accept O_DIRECT, but refuse the writes. A short write means a full disk. */
static int write_blocks(const struct wal_file *f, size_t bytes, size_t at)
{
    ssize_t n = pwrite(f->fd, f->blocks, bytes, (off_t)at);
    if (n < 0 && errno == EINVAL && fcntl(f->fd, F_SETFL, 0) == 0)
        n = pwrite(f->fd, f->blocks, bytes, (off_t)at);
    if (n == (ssize_t)bytes)
        return 0;
    if (n >= 0)
        errno = ENOSPC;
    return errno == ENOSPC || errno == EDQUOT ? MUSTER_ENOSPACE : MUSTER_EIO;
}

int wal_file_append(struct wal_file *f, struct slice changes)
{
    size_t bytes = record_bytes(changes.len);
    if (bytes > RECORD_MAX || f->end + bytes > WAL_BYTES)
        return MUSTER_ENOSPACE;
    struct enc sum = {f->blocks}, e = {f->blocks + SUM_BYTES};
    memset(f->blocks, 0, bytes);
    enc_u32(&e, (uint32_t)changes.len);
    enc_u64(&e, f->round.file);
    enc_u64(&e, f->round.number);
    enc_raw(&e, changes);
    enc_u32(&sum, checksum(f->blocks, changes.len));
    int error = write_blocks(f, bytes, f->end);
    if (error)
        return error;
    f->end += bytes;
    return fdatasync(f->fd) == 0 ? 0 : MUSTER_EIO;
}

void wal_file_start_over(struct wal_file *f)
{
    f->round.number++;
    f->end = WAL_BLOCK_BYTES;
}

/* Blocks that are only allocated would need a change of metadata in each sync. */
static int fill(struct wal_file *f)
{
    int error = 0;
    (void)fcntl(f->fd, F_SETFL, O_DIRECT); /* faster, where the filesystem has it */
    memset(f->blocks, 0, RECORD_MAX);
    for (size_t at = 0; at < WAL_BYTES && !error; at += RECORD_MAX)
        error = write_blocks(f, RECORD_MAX, at);
    return error ? error : wal_file_append(f, SLICE_EMPTY);
}

int wal_file_create(struct wal_file *f, const char *directory, char *why, size_t why_size)
{
    char path[FILE_PATH_BYTES];
    int error = file_path(path, directory, WAL_FILE, why, why_size);
    if (error)
        return error;
    file_remove(directory, WAL_FILE);
    *f = (struct wal_file){.fd = -1, .blocks = aligned_alloc(WAL_BLOCK_BYTES, RECORD_MAX)};
    if (getrandom(&f->round.file, sizeof f->round.file, 0) == sizeof f->round.file)
        f->fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    if (f->fd >= 0)
        lmdb_file_hand_over(directory);
    if (f->fd < 0 || !f->blocks || fill(f) != 0)
        error = file_failed(why, why_size, "create", path);
    else
        error = file_sync(directory, why, why_size);
    if (error) {
        wal_file_close(f);
        file_remove(directory, WAL_FILE);
    }
    return error;
}

void wal_file_close(struct wal_file *f)
{
    if (f->fd >= 0)
        close(f->fd);
    free(f->blocks);
    *f = (struct wal_file){.fd = -1};
}

/* ---- reading ---- */

/* Whether an intact record of this file starts at `at`. */
static bool record_at(const uint8_t *log, size_t at, uint64_t file, uint64_t *ret_round,
                      struct slice *ret_changes)
{
    struct slice head = slice_of(log + at, 2 * sizeof(uint32_t));
    struct dec d = dec_of(slice_of(log + at + head.len, WAL_BYTES - at - head.len));
    if (dec_u64(&d) != file)
        return false;
    *ret_round = dec_u64(&d);
    *ret_changes = dec_raw(&d, slice_u32_at(head, 1));
    return !d.bad && slice_u32_at(head, 0) == checksum(log + at, ret_changes->len);
}

/* Returns what is wrong, or NULL. A record is only written when the one before it is durable, so a
 * power cut can tear the last one, but leaves no gap. */
static const char *collect(const uint8_t *log, struct wal_round round, struct buf *ret)
{
    uint64_t number;
    struct slice changes;
    if (!record_at(log, 0, round.file, &number, &changes))
        return "is damaged, or belongs to another " DATA_FILE;
    size_t end = WAL_BLOCK_BYTES;
    for (size_t at = end; at < WAL_BYTES; at += WAL_BLOCK_BYTES) {
        if (at < end || !record_at(log, at, round.file, &number, &changes) || number < round.number)
            continue;
        if (number > round.number)
            return "is newer than " DATA_FILE;
        if (at > end)
            return "has a damaged record";
        (void)buf_append(ret, changes.data, changes.len);
        end += record_bytes(changes.len);
    }
    return NULL;
}

static int refuse(const char *directory, const char *problem, char *why, size_t why_size)
{
    snprintf(why, why_size,
             "%.70s/" WAL_FILE " %s, so the last commits cannot be read: use a copy of the whole "
             "directory, or restore a backup",
             directory, problem);
    return MUSTER_EDAMAGED;
}

static int load(const char *directory, uint8_t *log, char *why, size_t why_size)
{
    char path[FILE_PATH_BYTES];
    int error = file_path(path, directory, WAL_FILE, why, why_size);
    if (error)
        return error;
    int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    if (fd < 0)
        return errno == ENOENT ? refuse(directory, "is missing", why, why_size)
                               : file_failed(why, why_size, "open", path);
    ssize_t n = read(fd, log, WAL_BYTES);
    if (n < 0)
        error = file_failed(why, why_size, "read", path);
    else if (n < WAL_BYTES)
        error = refuse(directory, "is cut short", why, why_size);
    close(fd);
    return error;
}

int wal_file_read(const char *directory, struct wal_round round, struct buf *ret, char *why,
                  size_t why_size)
{
    uint8_t *log = calloc(1, WAL_BYTES);
    int error = log ? load(directory, log, why, why_size) : MUSTER_ENOMEM;
    const char *problem = error ? NULL : collect(log, round, ret);
    free(log);
    if (problem)
        return refuse(directory, problem, why, why_size);
    if (error != MUSTER_ENOMEM && !ret->error)
        return error;
    snprintf(why, why_size, "out of memory");
    return MUSTER_ENOMEM;
}
