/* wal_file.h: the file of the write-ahead log. It has a fixed size, and is filled in rounds: each
 * starts again at the front, and overwrites the records of earlier ones. */
#ifndef BROKER_STORE_WAL_WAL_FILE_H
#define BROKER_STORE_WAL_WAL_FILE_H

#include "proto/base/buf.h"
#include "proto/base/err.h"

#define WAL_BYTES       (4u << 20)
#define WAL_BLOCK_BYTES 4096u /* no two records share one, so a torn write spoils only itself */
#define WAL_HEAD_BYTES  24u
#define WAL_CHANGES_MAX ((64u << 10) - WAL_HEAD_BYTES) /* bytes in one record */

#define WAL_TORN_WARNING                                                                           \
    "the last record of data.wal is incomplete and does not count. After a power cut, nothing "    \
    "acknowledged is lost; otherwise the file may be damaged, and the last commits lost"

struct wal_round {
    uint64_t file;   /* random, so that no payload of a job can pass for a record */
    uint64_t number; /* from 1 on */
};

struct wal_file {
    int fd;
    struct wal_round round;
    size_t end; /* where the next record goes */
    uint8_t *blocks;
};

/* Replaces the directory's log by an empty one, durably. After an error there is none. */
int wal_file_create(struct wal_file *f, const char *directory, char *why,
                    size_t why_size) MUSTER_MUSTCHECK;
void wal_file_close(struct wal_file *f);
/* Call once the data file names the next round. */
void wal_file_start_over(struct wal_file *f);
/* Returns 0 when the record is durable. MUSTER_ENOSPACE: the file or the disk is full, and the
 * record is not in the log. MUSTER_EIO, with errno: it may be, so nothing may follow it. */
int wal_file_append(struct wal_file *f, struct slice changes) MUSTER_MUSTCHECK;

/* Appends the changes of all records of a round to `ret`. *ret_torn: what follows them looks like a
 * write that a power cut has torn. Errors: MUSTER_EDAMAGED (also if the log is missing, or is not
 * that of `round`), MUSTER_EDENIED, MUSTER_EIO, MUSTER_ENOMEM. */
int wal_file_read(const char *directory, struct wal_round round, struct buf *ret, bool *ret_torn,
                  char *why, size_t why_size) MUSTER_MUSTCHECK;
/* For a log that wal_file_read() refuses: appends the changes of every intact record from the
 * `marked` round on, in the order of writing; if that is NULL, those of the last round. No commit
 * is missing before byte *ret_gapless of `ret`. Errors: MUSTER_ENOMEM. */
int wal_file_salvage(const char *directory, const struct wal_round *marked, struct buf *ret,
                     size_t *ret_gapless) MUSTER_MUSTCHECK;

#endif
