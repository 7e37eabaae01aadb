/* db.h: connects to PostgreSQL, runs statements, and maps errors.
 *
 * Functions return 0 or MUSTER_*, with the reason in db->error:
 * EINUSE    the shard's epoch has changed: another broker serves
 * EGONE     the database lacks commits that it has confirmed; nothing happened
 * ENOSPACE  PostgreSQL's disk is full; nothing happened
 * EDENIED   the role lacks permission, or could not log in
 * EBUSY     another session has held a lock for longer than lock_timeout; nothing happened
 * ECLOSED   any other error; it may still take effect: call db_reopen() and check */
#ifndef BROKER_STORE_PG_DB_H
#define BROKER_STORE_PG_DB_H

#include <libpq-fe.h>

#include "broker/store/serving_lease.h"
#include "proto/base/err.h"
#include "proto/base/slice.h"

#define DB_NAME_BYTES 64 /* PostgreSQL's limit */

struct db {
    PGconn *conn;
    /* A serving broker sets this before db_open(); otherwise NULL. If the server does not answer,
     * that is reported as a problem of `part`. When the broker shuts down, calls stop waiting for
     * answers. */
    struct serving *serving;
    enum serving_part part;
    const char *address;
    char name[DB_NAME_BYTES]; /* the connection's name in pg_stat_activity */
    uint64_t pid;      /* of its server process; PQbackendPID() may be a pooler's invention */
    bool unreplicated; /* the current statement has committed without its replica */
    char error[256];
};

/* ---- connect.c ---- */

/* Connects to a server that accepts writes, and makes the session's settings. `address` must stay
 * valid. MUSTER_ENOTFOUND: it is wrong. MUSTER_EDENIED also: a pooler shares the session. */
int db_open(struct db *db, const char *address, const char *name) MUSTER_MUSTCHECK;
int db_rename(struct db *db, const char *name) MUSTER_MUSTCHECK;
/* Reconnects; tries only once. Reads passwords and certificates, and resolves names, again. Every
 * error is MUSTER_ECLOSED, since it may pass. */
int db_reopen(struct db *db) MUSTER_MUSTCHECK;
/* Opens or reopens it unless it is connected. *ret_new: the connection has no settings yet. */
int db_connect(struct db *db, const char *address, const char *name,
               bool *ret_new) MUSTER_MUSTCHECK;
void db_close(struct db *db);

/* ---- db.c ---- */

/* The connection's receiver of notices; `arg` is the struct db. */
void db_notice(void *arg, const PGresult *notice);
/* Waits until PQgetResult() would not block. Returns false if the time is up or the broker shuts
 * down first. */
bool db_await(struct db *db, uint64_t limit_ms);

/* Runs statements that return no rows, without formatting. */
int db_script(struct db *db, const char *sql) MUSTER_MUSTCHECK;
/* Runs a statement that returns no rows. */
int db_run(struct db *db, const char *format, ...) MUSTER_MUSTCHECK
    __attribute__((format(printf, 2, 3)));
/* Reads the numbers of the first row; NULL becomes 0. MUSTER_ENOTFOUND: there is no row. */
int db_ask(struct db *db, uint64_t *ret, int count, const char *format, ...) MUSTER_MUSTCHECK
    __attribute__((format(printf, 4, 5)));
/* Runs a statement with $1 as bytes and, unless `text` is NULL, $2 as text. */
int db_send(struct db *db, struct slice bytes, const char *text, const char *format,
            ...) MUSTER_MUSTCHECK __attribute__((format(printf, 4, 5)));
/* Runs a statement that returns rows of texts, with $1 as text unless it is NULL. Call
 * PQclear(*ret). */
int db_rows(struct db *db, PGresult **ret, const char *text, const char *format,
            ...) MUSTER_MUSTCHECK __attribute__((format(printf, 4, 5)));

/* Gets a commit of the log, or a part of a snapshot. */
typedef int db_row_fn(void *user, uint64_t epoch, uint64_t number, struct slice body);
/* Calls `row` for each row, however many there are. If it fails, stops and returns its error. */
int db_each(struct db *db, db_row_fn *row, void *user, const char *format, ...) MUSTER_MUSTCHECK
    __attribute__((format(printf, 4, 5)));

#endif
