/* wal_file.h: the file of the write-ahead log. It has a fixed size and is filled in *rounds*. Each
 * round starts at the front, and overwrites the records of earlier rounds. */
#ifndef BROKER_STORE_WAL_WAL_FILE_H
#define BROKER_STORE_WAL_WAL_FILE_H

#include "proto/base/buf.h"
#include "proto/base/err.h"

#define WAL_BYTES       (4u << 20)
#define WAL_BLOCK_BYTES 4096u /* records share no block, so a torn write spoils only one */
#define WAL_HEAD_BYTES  24u
#define WAL_CHANGES_MAX ((64u << 10) - WAL_HEAD_BYTES) /* bytes of changes in one record */

#define WAL_TORN_WARNING                                                                           \
    "the last record of data.wal is incomplete and was ignored. If this follows a power failure, " \
    "no acknowledged data was lost; otherwise the file may be damaged and the last commits may "   \
    "be lost"

struct wal_round {
    uint64_t file;   /* the file's random ID, so that no job's payload can pass for a record */
    uint64_t number; /* from 1 on */
};

struct wal_file {
    int fd;
    struct wal_round round;
    size_t end; /* the offset of the next record */
    uint8_t *blocks;
};

/* Durably replaces the directory's log with an empty one. After an error, there is no log. */
int wal_file_create(struct wal_file *f, const char *directory, char *why,
                    size_t why_size) MUSTER_MUSTCHECK;
void wal_file_close(struct wal_file *f);
/* Starts the next round at the front of the file. Call once the data file's stamp names that round,
 * or the stamp is gone. */
void wal_file_next_round(struct wal_file *f);
/* Whether a record with this many bytes of changes fits into the rest of the round. */
bool wal_file_has_room(const struct wal_file *f, size_t change_bytes);
/* Appends a record for which wal_file_has_room(), and returns 0 when it is durable.
 * MUSTER_ENOSPACE: the disk is full, and the record is not in the log. MUSTER_EIO, with errno: the
 * record may be in the log, so nothing may follow it. */
int wal_file_append(struct wal_file *f, struct slice changes) MUSTER_MUSTCHECK;

/* Appends the changes of all records of a round to `ret`. Sets *ret_torn if what follows them looks
 * like a write that a power cut has torn. Errors: MUSTER_EDAMAGED (also if the log is missing, or
 * does not belong to `round`), MUSTER_EDENIED, MUSTER_EIO, MUSTER_ENOMEM. */
int wal_file_read(const char *directory, struct wal_round round, struct buf *ret, bool *ret_torn,
                  char *why, size_t why_size) MUSTER_MUSTCHECK;
/* Reads a log that wal_file_read() refuses. Appends the changes of every intact record from the
 * `stamped` round on to `ret`, in the order of writing; if `stamped` is NULL, only those of the
 * last round. No commit is missing before byte *ret_gapless of `ret`. Errors: MUSTER_ENOMEM. */
int wal_file_salvage(const char *directory, const struct wal_round *stamped, struct buf *ret,
                     size_t *ret_gapless) MUSTER_MUSTCHECK;

#endif
