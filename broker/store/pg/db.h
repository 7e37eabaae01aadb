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
/* A condition for pg_stat_activity: the server has the session's statement, and owes the answer.
 * The state is "disabled" without track_activities, and NULL for another role's session. */
#define DB_SESSION_IS_BUSY                                                                         \
    "state IN ('active', 'disabled') AND wait_event_type IS DISTINCT FROM 'Client'"

struct db {
    PGconn *conn;
    /* A serving broker sets this before db_open(); otherwise NULL. If the server does not answer,
     * that is reported as a problem of `part`. When the broker shuts down, calls stop waiting for
     * answers. */
    struct serving *serving;
    enum serving_part part;
    const char *address;
    char name[DB_NAME_BYTES];  /* the connection's name in pg_stat_activity */
    _Atomic uint64_t pid;      /* of the server process; a pooler makes up PQbackendPID() */
    _Atomic uint64_t sessions; /* how many have been opened */
    bool unreplicated;         /* the current statement has committed without its replica */
    atomic_bool abandoned;     /* set by any thread: statements fail until db_reopen() */
    char error[256];
};

/* ---- connect.c ---- */

/* Connects to a server that accepts writes, and sets up the session. `address` must stay valid.
 * Returns MUSTER_ENOTFOUND if the address is malformed, and also MUSTER_EDENIED if a pooler would
 * share the session. */
int db_open(struct db *db, const char *address, const char *name) MUSTER_MUSTCHECK;
int db_set_application_name(struct db *db, const char *name) MUSTER_MUSTCHECK;
/* Tries once to reconnect. Passwords and certificates are read again, and host names are resolved
 * again. Every error is returned as MUSTER_ECLOSED, since it may be temporary. */
int db_reopen(struct db *db) MUSTER_MUSTCHECK;
/* Opens the connection unless it is open already. *ret_new tells the caller to make its own
 * settings on a new one. */
int db_ensure_open(struct db *db, const char *address, const char *name,
                   bool *ret_new) MUSTER_MUSTCHECK;
void db_close(struct db *db);

/* ---- db.c ---- */

/* The connection's receiver of notices; `arg` is the struct db. */
void db_note_unreplicated_commit(void *arg, const PGresult *notice);
/* Waits until PQgetResult() would not block. Returns false if `limit_ms` pass, the broker shuts
 * down or the connection is abandoned first. */
bool db_await_result_ready(struct db *db, uint64_t limit_ms);

/* Runs statements that return no rows. `sql` is not a format string, and may be of any length. */
int db_run_script(struct db *db, const char *sql) MUSTER_MUSTCHECK;
/* Runs a statement that returns no rows. */
int db_run(struct db *db, const char *format, ...) MUSTER_MUSTCHECK
    __attribute__((format(printf, 2, 3)));
/* Runs a query, and reads `count` numbers from its first row; NULL becomes 0. Returns
 * MUSTER_ENOTFOUND if there is no row. */
int db_query_numbers(struct db *db, uint64_t *ret, int count, const char *format,
                     ...) MUSTER_MUSTCHECK __attribute__((format(printf, 4, 5)));
/* Runs a statement with $1 as bytes and, unless `text` is NULL, $2 as text. */
int db_run_with_bytes(struct db *db, struct slice bytes, const char *text, const char *format,
                      ...) MUSTER_MUSTCHECK __attribute__((format(printf, 4, 5)));
/* Runs a query that returns rows of texts, with `text` as $1 unless it is NULL. The caller frees
 * *ret with PQclear(). */
int db_query_rows(struct db *db, PGresult **ret, const char *text, const char *format,
                  ...) MUSTER_MUSTCHECK __attribute__((format(printf, 4, 5)));
/* Reads a number from such rows; NULL becomes 0. */
uint64_t db_number_at(const PGresult *rows, int row, int column);

/* Receives a row of two numbers and bytes, such as a commit of the log or a part of a snapshot. */
typedef int db_row_fn(void *user, uint64_t epoch, uint64_t number, struct slice body);
/* Runs a query, and calls `row` for each row, without holding all rows in memory. After `row` has
 * failed, it is not called again, and its error is returned. */
int db_for_each_row(struct db *db, db_row_fn *row, void *user, const char *format,
                    ...) MUSTER_MUSTCHECK __attribute__((format(printf, 4, 5)));

#endif
