/* db.c: runs statements, and maps their errors. */
#include "broker/store/pg/db.h"

#include <poll.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/ioctl.h>

#define SQL_BYTES         4096
#define POLL_MS           100
#define LONG_STATEMENT_MS 1000 /* after this time, a statement's bytes are watched */

/* How long a connection may make no progress before a problem is reported. A commit has a longer
 * limit because it waits for syncs. If the whole server is down, the beat's limit catches that. */
static const uint64_t answer_timeout_ms[SERVING_PARTS] = {
    [SERVING_BEAT] = 2000, [SERVING_COMMIT] = 10000};

static void note_progress(struct db *db)
{
    if (db->serving && db->part == SERVING_COMMIT)
        serving_note_progress(db->serving);
}

/* ---- errors ---- */

/* Stores libpq's message in db->error. On a closed connection, libpq reports only that it is
 * closed, so the earlier message, which has the reason, is kept. */
static void set_error_text(struct db *db, const char *text)
{
    while (*text == '\n' || *text == ' ')
        text++;
    if (db->conn && strncmp(text, "no connection", strlen("no connection")) != 0)
        snprintf(db->error, sizeof db->error, "PostgreSQL: %.*s", (int)strcspn(text, "\n"),
                 *text ? text : "no answer");
}

static int record_result_error(struct db *db, PGresult *result)
{
    static const struct {
        const char *state;
        int error;
    } rows[] = {{"MU001", MUSTER_EINUSE},
                {"MU002", MUSTER_EGONE},
                {"53100", MUSTER_ENOSPACE},
                {"42501", MUSTER_EDENIED},
                {"55P03", MUSTER_EBUSY}};
    const char *state = result ? PQresultErrorField(result, PG_DIAG_SQLSTATE) : NULL;
    const char *text = result ? PQresultErrorField(result, PG_DIAG_MESSAGE_PRIMARY) : NULL;
    int error = MUSTER_ECLOSED;
    for (size_t i = 0; state && i < sizeof rows / sizeof rows[0]; i++)
        if (strcmp(state, rows[i].state) == 0)
            error = rows[i].error;
    if (state)
        note_progress(db); /* the server refuses, so the connection works */
    set_error_text(db, text ? text : PQerrorMessage(db->conn));
    PQclear(result);
    return error;
}

/* If the wait for a synchronous replica is cancelled, PostgreSQL only warns, and reports success.
 * The warning is recognized by its source function, because its text may be translated. */
void db_note_unreplicated_commit(void *arg, const PGresult *notice)
{
    struct db *db = arg;
    const char *source = PQresultErrorField(notice, PG_DIAG_SOURCE_FUNCTION);
    if (source && strcmp(source, "SyncRepWaitForLSN") == 0)
        db->unreplicated = true;
}

/* Returns 0 if the statement has succeeded. Otherwise frees the result, and returns the error. */
static int check_result(struct db *db, PGresult *result)
{
    ExecStatusType status = PQresultStatus(result);
    if (db->unreplicated) {
        db->unreplicated = false;
        PQclear(result);
        set_error_text(
            db, "the wait was cancelled before the synchronous replica confirmed the commit");
        return MUSTER_ECLOSED;
    }
    return status == PGRES_COMMAND_OK || status == PGRES_TUPLES_OK
               ? 0
               : record_result_error(db, result);
}

/* ---- statements ---- */

#define FORMAT_SQL(sql, format)                                                                    \
    do {                                                                                           \
        va_list args;                                                                              \
        va_start(args, format);                                                                    \
        (void)vsnprintf(sql, sizeof(sql), format, args);                                           \
        va_end(args);                                                                              \
    } while (0)

static int unacknowledged_bytes(int fd)
{
    int bytes = 0;
    (void)ioctl(fd, TIOCOUTQ, &bytes);
    return bytes;
}

static bool should_stop_waiting(const struct db *db)
{
    return db->abandoned || (db->serving && serving_shutdown_deadline_passed(db->serving));
}

static void report_if_unanswered(struct db *db, uint64_t moved_ms)
{
    if (db->serving && db->part < SERVING_PARTS &&
        clock_ms() - moved_ms > answer_timeout_ms[db->part])
        serving_set_problem(db->serving, db->part, SERVING_TOO_SLOW);
}

/* poll() does not see data that TLS has decrypted but libpq has not read yet. So libpq reads even
 * when poll() finds nothing, and after poll() has found data, the next poll() does not wait.
 *
 * Only a long statement's bytes count as progress. Otherwise, a link that drops large packets would
 * seem to advance whenever the broker reconnects. */
bool db_await_result_ready(struct db *db, uint64_t limit_ms)
{
    uint64_t asked_ms = clock_ms(), moved_ms = asked_ms;
    for (bool buffered = PQsslInUse(db->conn); clock_ms() - asked_ms < limit_ms;) {
        int unsent = PQflush(db->conn);
        if (unsent < 0 || (!unsent && !PQisBusy(db->conn)))
            return true;
        struct pollfd fd = {.fd = PQsocket(db->conn),
                            .events = (short)(POLLIN | (unsent ? POLLOUT : 0))};
        bool is_long = clock_ms() - asked_ms >= LONG_STATEMENT_MS;
        int queued = is_long ? unacknowledged_bytes(fd.fd) : 0;
        bool is_ready = poll(&fd, 1, buffered ? 0 : POLL_MS) > 0;
        bool has_moved = is_long && (is_ready || unacknowledged_bytes(fd.fd) < queued);
        buffered = is_ready && PQsslInUse(db->conn);
        if (!PQconsumeInput(db->conn))
            return true;
        if (should_stop_waiting(db))
            return false;
        if (has_moved) {
            moved_ms = clock_ms();
            note_progress(db);
        }
        report_if_unanswered(db, moved_ms);
    }
    return false;
}

/* Waits for the next result. Returns NULL if there are no more, or if the wait was given up. */
static PGresult *await_next_result(struct db *db)
{
    return db_await_result_ready(db, UINT64_MAX) ? PQgetResult(db->conn) : NULL;
}

/* Returns the last result, like PQexec(). Returns NULL if the wait was given up, because a result
 * does not prove that its transaction has committed. */
static PGresult *await_last_result(struct db *db, int sent)
{
    PGresult *last = NULL;
    for (PGresult *r; sent && (r = await_next_result(db)) != NULL; last = r)
        PQclear(last);
    if (PQtransactionStatus(db->conn) != PQTRANS_ACTIVE)
        return last;
    PQclear(last);
    return NULL;
}

static PGresult *run_query(struct db *db, const char *sql)
{
    return await_last_result(db, PQsendQuery(db->conn, sql));
}

static int check_and_free_result(struct db *db, PGresult *result)
{
    int error = check_result(db, result);
    if (!error)
        PQclear(result);
    return error;
}

int db_run_script(struct db *db, const char *sql)
{
    return check_and_free_result(db, run_query(db, sql));
}

int db_run(struct db *db, const char *format, ...)
{
    char sql[SQL_BYTES];
    FORMAT_SQL(sql, format);
    return db_run_script(db, sql);
}

uint64_t db_number_at(const PGresult *rows, int row, int column)
{
    return strtoull(PQgetvalue(rows, row, column), NULL, 10);
}

int db_query_numbers(struct db *db, uint64_t *ret, int count, const char *format, ...)
{
    char sql[SQL_BYTES];
    FORMAT_SQL(sql, format);
    PGresult *result = run_query(db, sql);
    int error = check_result(db, result);
    if (error)
        return error;
    bool found = PQntuples(result) > 0;
    for (int i = 0; i < count; i++)
        ret[i] = found ? db_number_at(result, 0, i) : 0;
    PQclear(result);
    return found ? 0 : MUSTER_ENOTFOUND;
}

int db_run_with_bytes(struct db *db, struct slice bytes, const char *text, const char *format, ...)
{
    char sql[SQL_BYTES];
    const char *values[] = {bytes.len ? (const char *)bytes.data : "", text};
    const int lengths[] = {(int)bytes.len, 0}, formats[] = {1, 0};
    FORMAT_SQL(sql, format);
    int sent = PQsendQueryParams(db->conn, sql, text ? 2 : 1, NULL, values, lengths, formats, 1);
    return check_and_free_result(db, await_last_result(db, sent));
}

int db_query_rows(struct db *db, PGresult **ret, const char *text, const char *format, ...)
{
    char sql[SQL_BYTES];
    FORMAT_SQL(sql, format);
    int sent = PQsendQueryParams(db->conn, sql, text ? 1 : 0, NULL, &text, NULL, NULL, 0);
    *ret = await_last_result(db, sent);
    int error = check_result(db, *ret);
    if (error)
        *ret = NULL;
    return error;
}

static uint64_t binary_number_at(const PGresult *row, int column)
{
    uint64_t number = 0;
    const char *bytes = PQgetvalue(row, 0, column);
    for (int i = 0; i < PQgetlength(row, 0, column); i++)
        number = number << 8 | (uint8_t)bytes[i];
    return number;
}

int db_for_each_row(struct db *db, db_row_fn *row, void *user, const char *format, ...)
{
    char sql[SQL_BYTES];
    PGresult *r;
    int error = 0;
    FORMAT_SQL(sql, format);
    if (!PQsendQueryParams(db->conn, sql, 0, NULL, NULL, NULL, NULL, 1))
        return record_result_error(db, NULL);
    (void)PQsetSingleRowMode(db->conn); /* all rows may not fit into memory */
    while ((r = await_next_result(db)) != NULL) {
        ExecStatusType status = PQresultStatus(r);
        if (status != PGRES_SINGLE_TUPLE && status != PGRES_TUPLES_OK) {
            int why = record_result_error(db, r);
            error = error ? error : why;
            continue;
        }
        if (status == PGRES_SINGLE_TUPLE && !error)
            error = row(user, binary_number_at(r, 0), binary_number_at(r, 1),
                        slice_of(PQgetvalue(r, 0, 2), (size_t)PQgetlength(r, 0, 2)));
        PQclear(r);
    }
    bool whole = PQtransactionStatus(db->conn) != PQTRANS_ACTIVE;
    return error || whole ? error : record_result_error(db, NULL);
}
