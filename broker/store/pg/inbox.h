/* inbox.h: reads the jobs that muster.submit() has put into the database. The commit that stores a
 * job deletes its row (engine_taken()). For one thread, with a connection of its own. */
#ifndef BROKER_STORE_PG_INBOX_H
#define BROKER_STORE_PG_INBOX_H

#include "broker/store/serving_lease.h"
#include "proto/base/err.h"
#include "proto/base/slice.h"

struct inbox;

/* Nothing in a row can be trusted, except that its texts are UTF-8 of a limited size. */
struct inbox_row {
    uint64_t id;
    struct slice kind, args, key, options; /* args and options: JSON */
    struct slice group_key, unique_key;    /* these two are not in `options` */
    /* The IDs of the rows that must become jobs before this one, separated by spaces. If the list
     * contains a 0, they cannot share this row's commit, and its first row must leave the inbox
     * beforehand. */
    const char *before;
    uint64_t waited_ms; /* since muster.submit() was called */
    const char *fault;  /* why the row's texts were left empty; NULL: they were read */
};

#define INBOX_ROWS      1000  /* maximum number per read */
#define INBOX_COUNT_MAX 10000 /* counting stops here, so that it stays cheap */

struct inbox_counts {
    uint64_t waiting, refused;
    uint64_t oldest_ms; /* age of the oldest waiting row */
};

typedef int inbox_row_fn(void *user, const struct inbox_row *row);

/* Creates a reader without connecting; returns NULL if memory is short. The other functions wait
 * for the database until `serving` says that the broker shuts down. Args of more than `args_max`
 * bytes are never read. */
struct inbox *inbox_new(const char *address, uint32_t shard, uint32_t args_max,
                        struct serving *serving);
void inbox_free(struct inbox *i);

/* Why the last call failed. */
const char *inbox_error(const struct inbox *i);

/* Reconnects if necessary, and starts from the first row. */
int inbox_begin_full_scan(struct inbox *i) MUSTER_MUSTCHECK;
/* Calls `row` for the next rows, at most `limit`. Rows that the store has not taken by the next
 * call are skipped until inbox_begin_full_scan(). A call that finds no row ends the pass; the next
 * one also finds rows that were committed since. */
int inbox_read(struct inbox *i, uint32_t limit, inbox_row_fn *row, void *user) MUSTER_MUSTCHECK;
/* Makes the next read start where the last one did. */
void inbox_rewind_last_read(struct inbox *i);
/* Records in the row why it is refused. The row stays in the table, and is never read again. A row
 * that another session has locked is left as it is. */
int inbox_mark_refused(struct inbox *i, uint64_t id, const char *why) MUSTER_MUSTCHECK;
/* Deletes rows that were locked when their jobs were stored, and counts the others. Rows that were
 * read and skipped count as waiting only with `skipped_too`, which is slow while an old transaction
 * keeps deleted rows in the table. */
int inbox_purge_stored_and_count(struct inbox *i, bool skipped_too,
                                 struct inbox_counts *ret) MUSTER_MUSTCHECK;

/* Sets whether muster.submit() has to notify inbox_wait(). */
int inbox_set_asleep(struct inbox *i, bool asleep) MUSTER_MUSTCHECK;
/* Waits until muster.submit() sends a notification or `fd` is readable, but at most `ms`. */
void inbox_wait(struct inbox *i, int fd, int ms);

#endif
