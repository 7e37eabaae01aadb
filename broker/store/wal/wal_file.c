/* wal_file.c: writes and reads the records of the write-ahead log.
 *
 * A record starts at a block, and has: CRC-32C of the rest (4 bytes), length of the changes (4),
 * file ID (8), round (8), changes. Numbers are little-endian. The first block holds an empty record
 * of round 0, and is never written again. All other bytes are FILLER, so that zeros reveal damage.
 * In the logs of release a71977c, they are 0. */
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

#define RECORD_MAX   (WAL_HEAD_BYTES + WAL_CHANGES_MAX)
#define SUM_BYTES    4
#define FILLER       0xa5
#define SECTOR_BYTES 512u /* a disk writes a sector whole or not at all */

static size_t padded_record_size(size_t changes)
{
    return (WAL_HEAD_BYTES + changes + WAL_BLOCK_BYTES - 1) / WAL_BLOCK_BYTES * WAL_BLOCK_BYTES;
}

static uint32_t checksum(const uint8_t *record, size_t changes)
{
    return crc32c(0, record + SUM_BYTES, WAL_HEAD_BYTES - SUM_BYTES + changes);
}

/* ---- writing ---- */

/* Some filesystems accept O_DIRECT, but refuse the writes. A short write means a full disk. */
static int write_blocks_unsynced(const struct wal_file *f, size_t bytes, size_t at)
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

bool wal_file_has_room(const struct wal_file *f, size_t change_bytes)
{
    size_t bytes = padded_record_size(change_bytes);
    return bytes <= RECORD_MAX && f->end + bytes <= WAL_BYTES;
}

int wal_file_append(struct wal_file *f, struct slice changes)
{
    size_t bytes = padded_record_size(changes.len);
    if (!wal_file_has_room(f, changes.len))
        return MUSTER_EINVAL;
    struct enc sum = {f->blocks}, e = {f->blocks + SUM_BYTES};
    memset(f->blocks, FILLER, bytes);
    enc_u32(&e, (uint32_t)changes.len);
    enc_u64(&e, f->round.file);
    enc_u64(&e, f->round.number);
    enc_raw(&e, changes);
    enc_u32(&sum, checksum(f->blocks, changes.len));
    int error = write_blocks_unsynced(f, bytes, f->end);
    if (error) {
        /* End the round: another record that is torn on top of this partial one would look
         * damaged. */
        f->end = WAL_BYTES;
        return error;
    }
    f->end += bytes;
    return fdatasync(f->fd) == 0 ? 0 : MUSTER_EIO;
}

void wal_file_next_round(struct wal_file *f)
{
    f->round.number++;
    f->end = WAL_BLOCK_BYTES;
}

/* Writes every block once. With blocks that are only allocated, each sync would also have to write
 * metadata. */
static int write_filler_and_first_record(struct wal_file *f)
{
    int error = 0;
    (void)fcntl(f->fd, F_SETFL, O_DIRECT); /* faster, if the filesystem supports it */
    memset(f->blocks, FILLER, RECORD_MAX);
    for (size_t at = 0; at < WAL_BYTES && !error; at += RECORD_MAX)
        error = write_blocks_unsynced(f, RECORD_MAX, at);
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
    if (f->fd < 0 || !f->blocks || write_filler_and_first_record(f) != 0)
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

struct head {
    uint32_t sum, len;
    struct wal_round round;
};

static struct head decode_head_at(const uint8_t *log, size_t at)
{
    struct slice numbers = slice_of(log + at, 2 * sizeof(uint32_t));
    struct dec d = dec_of(slice_of(log + at + numbers.len, WAL_HEAD_BYTES - numbers.len));
    struct head h = {.sum = slice_u32_at(numbers, 0), .len = slice_u32_at(numbers, 1)};
    h.round.file = dec_u64(&d);
    h.round.number = dec_u64(&d);
    return h;
}

static bool record_fits_in_log(struct head h, size_t at)
{
    return h.len <= WAL_CHANGES_MAX && at + WAL_HEAD_BYTES + h.len <= WAL_BYTES;
}

/* Whether the checksum at `at` is right for a record of `round`, whichever round the record's head
 * names. */
static bool is_record_intact(const uint8_t *log, size_t at, struct wal_round round)
{
    struct head h = decode_head_at(log, at);
    uint8_t head[WAL_HEAD_BYTES - SUM_BYTES];
    struct enc e = {head};
    enc_u32(&e, h.len);
    enc_u64(&e, round.file);
    enc_u64(&e, round.number);
    return record_fits_in_log(h, at) &&
           h.sum == crc32c(crc32c(0, head, sizeof head), log + at + WAL_HEAD_BYTES, h.len);
}

/* How many bytes from `at` on have this value. */
static size_t count_consecutive_matching_bytes(const uint8_t *log, size_t at, uint8_t value)
{
    size_t end = at;
    while (end < WAL_BYTES && log[end] == value)
        end++;
    return end - at;
}

/* What follows the last intact record. A torn write leaves each of its sectors either old or new.
 * In the first round, the old sectors are blank; later they may hold any part of an earlier
 * record. */
enum tail { TAIL_CLEAN, TAIL_TORN, TAIL_DAMAGED };

/* The first sector of a bad record was written, so its head is right unless it is damaged. */
static enum tail classify_tail_with_head(const uint8_t *log, size_t end, struct head h,
                                         uint8_t blank)
{
    size_t bytes = WAL_HEAD_BYTES + (size_t)h.len;
    if (!record_fits_in_log(h, end))
        return TAIL_DAMAGED;
    for (size_t at = SECTOR_BYTES; at < bytes; at += SECTOR_BYTES)
        if (h.round.number > 1 ||
            count_consecutive_matching_bytes(log, end + at, blank) >= SECTOR_BYTES)
            return TAIL_TORN;
    return TAIL_DAMAGED;
}

static enum tail classify_first_round_tail(const uint8_t *log, size_t end, uint8_t blank)
{
    size_t blanks = count_consecutive_matching_bytes(log, end, blank);
    if (blanks < SECTOR_BYTES)
        return TAIL_DAMAGED;
    return blanks < RECORD_MAX && end + blanks < WAL_BYTES ? TAIL_TORN : TAIL_CLEAN;
}

/* A run of zeros may be the args of an earlier record plus those of a torn one. A longer run is
 * damage. */
static enum tail classify_later_round_tail(const uint8_t *log, size_t end, uint8_t blank)
{
    size_t zeros = count_consecutive_matching_bytes(log, end, 0);
    if (zeros < SECTOR_BYTES || (blank == 0 && end + zeros == WAL_BYTES))
        return TAIL_CLEAN;
    return zeros < 2 * RECORD_MAX ? TAIL_TORN : TAIL_DAMAGED;
}

static enum tail classify_tail(const uint8_t *log, size_t end, struct wal_round round)
{
    struct head h = decode_head_at(log, end);
    uint8_t blank = log[WAL_HEAD_BYTES] ? FILLER : 0; /* the byte after the empty first record */
    if (is_record_intact(log, end, round))
        return TAIL_DAMAGED; /* only the record's head is wrong */
    if (h.round.file == round.file && h.round.number == round.number)
        return classify_tail_with_head(log, end, h, blank);
    if (round.number == 1)
        return classify_first_round_tail(log, end, blank);
    if (h.round.file == round.file) /* an earlier record, unless it was partly overwritten */
        return is_record_intact(log, end, h.round) ? TAIL_CLEAN : TAIL_TORN;
    return classify_later_round_tail(log, end, blank);
}

/* Returns what is wrong, or NULL. A record is only written when the one before it is durable, so a
 * power cut can tear the last one, but leaves no gap. */
static const char *collect_changes(const uint8_t *log, struct wal_round round, struct buf *ret,
                                   bool *ret_torn)
{
    static const char damaged[] = "has a damaged record";
    struct head h = decode_head_at(log, 0);
    if (h.round.file != round.file || !is_record_intact(log, 0, h.round))
        return "is damaged, or belongs to another " DATA_FILE;
    size_t end = WAL_BLOCK_BYTES;
    for (size_t at = end; at < WAL_BYTES; at += WAL_BLOCK_BYTES) {
        h = decode_head_at(log, at);
        if (at < end || h.round.file != round.file || h.round.number < round.number)
            continue;
        bool intact = is_record_intact(log, at, h.round);
        if (intact && h.round.number > round.number)
            return "is newer than " DATA_FILE;
        if (at > end && h.round.number == round.number)
            return damaged;
        if (!intact)
            continue;
        (void)buf_append(ret, log + at + WAL_HEAD_BYTES, h.len);
        end += padded_record_size(h.len);
    }
    enum tail tail = end < WAL_BYTES ? classify_tail(log, end, round) : TAIL_CLEAN;
    *ret_torn = tail == TAIL_TORN;
    return tail == TAIL_DAMAGED ? damaged : NULL;
}

static int report_damage(const char *directory, const char *problem, char *why, size_t why_size)
{
    snprintf(why, why_size, "%.130s/" WAL_FILE " %s, so the last commits cannot be read", directory,
             problem);
    return MUSTER_EDAMAGED;
}

static int read_whole_log(const char *directory, uint8_t *log, char *why, size_t why_size)
{
    char path[FILE_PATH_BYTES];
    int error = file_path(path, directory, WAL_FILE, why, why_size);
    if (error)
        return error;
    int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    if (fd < 0)
        return errno == ENOENT ? report_damage(directory, "is missing", why, why_size)
                               : file_failed(why, why_size, "open", path);
    ssize_t n = read(fd, log, WAL_BYTES);
    if (n < 0)
        error = file_failed(why, why_size, "read", path);
    else if (n < WAL_BYTES)
        error = report_damage(directory, "is truncated", why, why_size);
    close(fd);
    return error;
}

int wal_file_read(const char *directory, struct wal_round round, struct buf *ret, bool *ret_torn,
                  char *why, size_t why_size)
{
    uint8_t *log = calloc(1, WAL_BYTES);
    int error = log ? read_whole_log(directory, log, why, why_size) : MUSTER_ENOMEM;
    const char *problem = error ? NULL : collect_changes(log, round, ret, ret_torn);
    free(log);
    if (problem)
        return report_damage(directory, problem, why, why_size);
    if (error != MUSTER_ENOMEM && !ret->error)
        return error;
    snprintf(why, why_size, "out of memory");
    return MUSTER_ENOMEM;
}

/* ---- what is left of a damaged log ---- */

/* Skips blocks that the disk cannot read. Returns false if there is no log. */
static bool read_readable_blocks(const char *directory, uint8_t *log)
{
    char path[FILE_PATH_BYTES], why[64];
    int error = file_path(path, directory, WAL_FILE, why, sizeof why);
    int fd = error ? -1 : open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    if (fd < 0)
        return false;
    for (size_t at = 0; at < WAL_BYTES; at += WAL_BLOCK_BYTES)
        (void)!pread(fd, log + at, WAL_BLOCK_BYTES, (off_t)at);
    close(fd);
    return true;
}

/* Finds the next intact record from *at on. File 0 stands for any. */
static bool find_record(const uint8_t *log, uint64_t file, size_t *at, struct head *ret)
{
    for (; *at < WAL_BYTES; *at += WAL_BLOCK_BYTES) {
        *ret = decode_head_at(log, *at);
        if ((!file || ret->round.file == file) && is_record_intact(log, *at, ret->round))
            return true;
    }
    return false;
}

/* Returns the lowest round from `from` on that has a record; its number is 0 if there is none. */
static struct wal_round find_next_round(const uint8_t *log, struct wal_round from)
{
    struct wal_round next = {from.file, 0};
    struct head h;
    for (size_t at = 0; find_record(log, from.file, &at, &h); at += padded_record_size(h.len))
        if (h.round.number >= from.number && (!next.number || h.round.number < next.number))
            next = h.round;
    return next;
}

/* Each round starts at the front, so the first intact record after the empty one is of the last
 * round. */
static struct wal_round find_last_round(const uint8_t *log)
{
    struct head h;
    size_t at = WAL_BLOCK_BYTES;
    return find_record(log, 0, &at, &h) ? h.round : (struct wal_round){0};
}

int wal_file_salvage(const char *directory, const struct wal_round *stamped, struct buf *ret,
                     size_t *ret_gapless)
{
    struct head h;
    uint8_t *log = calloc(1, WAL_BYTES);
    if (!log)
        return MUSTER_ENOMEM;
    struct wal_round round = {0};
    size_t gapless_end = WAL_BLOCK_BYTES;
    *ret_gapless = ret->len;
    if (read_readable_blocks(directory, log))
        round = stamped ? find_next_round(log, *stamped) : find_last_round(log);
    for (; round.number;
         round = find_next_round(log, (struct wal_round){round.file, round.number + 1})) {
        for (size_t at = 0; find_record(log, round.file, &at, &h);
             at += padded_record_size(h.len)) {
            if (h.round.number != round.number)
                continue;
            (void)buf_append(ret, log + at + WAL_HEAD_BYTES, h.len);
            if (stamped && round.number == stamped->number && at == gapless_end) {
                gapless_end += padded_record_size(h.len);
                *ret_gapless = ret->len;
            }
        }
    }
    free(log);
    return ret->error ? MUSTER_ENOMEM : 0;
}
