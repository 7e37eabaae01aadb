/* db.c: runs statements, and maps their errors. */
#include "broker/store/pg/db.h"

#include <poll.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#define SQL_BYTES 4096
#define LOOK_MS   100
#define HANGS_MS  2000 /* after so long without an answer, a problem is reported */

/* ---- errors ---- */

/* On a closed connection, libpq only reports that it is closed. Keeps the earlier message, which
 * has the reason. */
static void keep_text(struct db *db, const char *text)
{
    while (*text == '\n' || *text == ' ')
        text++;
    if (db->conn && strncmp(text, "no connection", strlen("no connection")) != 0)
        snprintf(db->error, sizeof db->error, "PostgreSQL: %.*s", (int)strcspn(text, "\n"),
                 *text ? text : "no answer");
}

static int failed(struct db *db, PGresult *result)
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
    keep_text(db, text ? text : PQerrorMessage(db->conn));
    PQclear(result);
    return error;
}

/* If the wait for a synchronous replica is cancelled, PostgreSQL only warns, and reports success.
 * The warning's text may be translated; the name of its source is not. */
void db_notice(void *arg, const PGresult *notice)
{
    struct db *db = arg;
    const char *source = PQresultErrorField(notice, PG_DIAG_SOURCE_FUNCTION);
    if (source && strcmp(source, "SyncRepWaitForLSN") == 0)
        db->unreplicated = true;
}

/* Returns 0 if the statement has succeeded; otherwise it clears the result. */
static int check(struct db *db, PGresult *result)
{
    ExecStatusType status = PQresultStatus(result);
    if (db->unreplicated) {
        db->unreplicated = false;
        PQclear(result);
        keep_text(db, "the synchronous replica has not confirmed a commit, and the wait for it was "
                      "cancelled");
        return MUSTER_ECLOSED;
    }
    return status == PGRES_COMMAND_OK || status == PGRES_TUPLES_OK ? 0 : failed(db, result);
}

/* ---- asking ---- */

#define FORMAT_SQL(sql, format)                                                                    \
    do {                                                                                           \
        va_list args;                                                                              \
        va_start(args, format);                                                                    \
        (void)vsnprintf(sql, sizeof(sql), format, args);                                           \
        va_end(args);                                                                              \
    } while (0)

/* poll() does not see what TLS has decrypted and libpq has not read yet. So libpq also reads when
 * poll() finds nothing, and does so at once after it has found something. */
bool db_await(struct db *db, uint64_t limit_ms)
{
    uint64_t asked_ms = clock_ms();
    for (bool buffered = PQsslInUse(db->conn); clock_ms() - asked_ms < limit_ms;) {
        int unsent = PQflush(db->conn);
        if (unsent < 0 || (!unsent && !PQisBusy(db->conn)))
            return true;
        struct pollfd fd = {.fd = PQsocket(db->conn),
                            .events = (short)(POLLIN | (unsent ? POLLOUT : 0))};
        buffered = poll(&fd, 1, buffered ? 0 : LOOK_MS) > 0 && PQsslInUse(db->conn);
        if (!PQconsumeInput(db->conn))
            return true;
        if (db->serving && serving_is_past_shutdown(db->serving))
            return false;
        if (db->serving && db->part < SERVING_PARTS && clock_ms() - asked_ms > HANGS_MS)
            serving_set_problem(db->serving, db->part, "PostgreSQL does not answer");
    }
    return false;
}

/* Returns the next result; NULL: no more. */
static PGresult *next_answer(struct db *db)
{
    return db_await(db, UINT64_MAX) ? PQgetResult(db->conn) : NULL;
}

/* Returns the last result, like PQexec(). */
static PGresult *take_answer(struct db *db, int sent)
{
    PGresult *last = NULL;
    for (PGresult *r; sent && (r = next_answer(db)) != NULL; last = r)
        PQclear(last);
    return last;
}

static PGresult *run(struct db *db, const char *sql)
{
    return take_answer(db, PQsendQuery(db->conn, sql));
}

static int answered(struct db *db, PGresult *result)
{
    int error = check(db, result);
    if (!error)
        PQclear(result);
    return error;
}

int db_script(struct db *db, const char *sql)
{
    return answered(db, run(db, sql));
}

int db_run(struct db *db, const char *format, ...)
{
    char sql[SQL_BYTES];
    FORMAT_SQL(sql, format);
    return db_script(db, sql);
}

int db_ask(struct db *db, uint64_t *ret, int count, const char *format, ...)
{
    char sql[SQL_BYTES];
    FORMAT_SQL(sql, format);
    PGresult *result = run(db, sql);
    int error = check(db, result);
    if (error)
        return error;
    bool found = PQntuples(result) > 0;
    for (int i = 0; i < count; i++)
        ret[i] = found ? strtoull(PQgetvalue(result, 0, i), NULL, 10) : 0;
    PQclear(result);
    return found ? 0 : MUSTER_ENOTFOUND;
}

int db_send(struct db *db, struct slice bytes, const char *text, const char *format, ...)
{
    char sql[SQL_BYTES];
    const char *values[] = {bytes.len ? (const char *)bytes.data : "", text};
    const int lengths[] = {(int)bytes.len, 0}, formats[] = {1, 0};
    FORMAT_SQL(sql, format);
    int sent = PQsendQueryParams(db->conn, sql, text ? 2 : 1, NULL, values, lengths, formats, 1);
    return answered(db, take_answer(db, sent));
}

int db_rows(struct db *db, PGresult **ret, const char *text, const char *format, ...)
{
    char sql[SQL_BYTES];
    FORMAT_SQL(sql, format);
    int sent = PQsendQueryParams(db->conn, sql, text ? 1 : 0, NULL, &text, NULL, NULL, 0);
    *ret = take_answer(db, sent);
    int error = check(db, *ret);
    if (error)
        *ret = NULL;
    return error;
}

static uint64_t number_at(const PGresult *row, int column)
{
    uint64_t number = 0;
    const char *bytes = PQgetvalue(row, 0, column);
    for (int i = 0; i < PQgetlength(row, 0, column); i++)
        number = number << 8 | (uint8_t)bytes[i];
    return number;
}

int db_each(struct db *db, db_row_fn *row, void *user, const char *format, ...)
{
    char sql[SQL_BYTES];
    PGresult *r;
    int error = 0;
    FORMAT_SQL(sql, format);
    if (!PQsendQueryParams(db->conn, sql, 0, NULL, NULL, NULL, NULL, 1))
        return failed(db, NULL);
    (void)PQsetSingleRowMode(db->conn); /* all rows may not fit into memory */
    while ((r = next_answer(db)) != NULL) {
        ExecStatusType status = PQresultStatus(r);
        if (status != PGRES_SINGLE_TUPLE && status != PGRES_TUPLES_OK) {
            int why = failed(db, r);
            error = error ? error : why;
            continue;
        }
        if (status == PGRES_SINGLE_TUPLE && !error)
            error = row(user, number_at(r, 0), number_at(r, 1),
                        slice_of(PQgetvalue(r, 0, 2), (size_t)PQgetlength(r, 0, 2)));
        PQclear(r);
    }
    bool whole = PQtransactionStatus(db->conn) != PQTRANS_ACTIVE;
    return error || whole ? error : failed(db, NULL);
}
