/* skip_locked.c: the simplest possible queue in PostgreSQL, for comparison. Rows are inserted into
 * one table in batches, and taken by DELETE with SKIP LOCKED, in a transaction that lasts as long
 * as the work.
 *
 * Usage: skip_locked CONNECTION JOBS BATCH PAYLOAD. It prints a line of JSON (tally.h). */
#include <endian.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>

#include <libpq-fe.h>

#include "proto/base/buf.h"
#include "proto/base/os/clock.h"
#include "tests/bench/tally.h"

#define BYTEA_OID 17
#define EMPTY_MS  1 /* how long the worker waits after finding the table empty */

struct load {
    struct tally *tally;
    const char *connection;
    uint32_t batch, payload;
};

static PGconn *connect(const char *connection)
{
    PGconn *c = PQconnectdb(connection);
    if (PQstatus(c) != CONNECTION_OK)
        tally_die("%s", PQerrorMessage(c));
    return c;
}

static PGresult *run_sql(PGconn *c, const char *sql, const struct buf *argument)
{
    const char *values[] = {argument ? (const char *)argument->data : NULL};
    const int lengths[] = {argument ? (int)argument->len : 0}, binary[] = {1};
    PGresult *r = PQexecParams(c, sql, argument ? 1 : 0, NULL, values, lengths, binary, 1);
    if (PQresultStatus(r) != PGRES_COMMAND_OK && PQresultStatus(r) != PGRES_TUPLES_OK)
        tally_die("%s", PQerrorMessage(c));
    return r;
}

static void append_be32(struct buf *b, uint32_t number)
{
    uint32_t big = htobe32(number);
    (void)buf_append(b, &big, sizeof big);
}

/* Encodes the jobs in PostgreSQL's binary format for a bytea[]. */
static void encode_batch(struct buf *b, const struct load *l, uint64_t first, uint32_t count)
{
    static uint8_t body[65536];
    buf_reset(b);
    append_be32(b, 1); /* dimensions */
    append_be32(b, 0); /* without NULL */
    append_be32(b, BYTEA_OID);
    append_be32(b, count);
    append_be32(b, 1); /* the first index */
    for (uint64_t index = first; index < first + count; index++) {
        append_be32(b, l->payload);
        memcpy(body, &index, sizeof index);
        (void)buf_append(b, body, l->payload);
    }
}

static void insert_all_jobs(const struct load *l)
{
    PGconn *c = connect(l->connection);
    uint64_t jobs = l->tally->jobs;
    struct buf batch;
    buf_init(&batch, 256u << 20);
    l->tally->first_submit_us = clock_us();
    for (uint64_t sent = 0; sent < jobs; sent += l->batch) {
        uint32_t count = jobs - sent < l->batch ? (uint32_t)(jobs - sent) : l->batch;
        encode_batch(&batch, l, sent, count);
        PQclear(run_sql(c, "INSERT INTO queue (body) SELECT unnest($1::bytea[])", &batch));
    }
    buf_fini(&batch);
    PQfinish(c);
}

static int run_worker(void *arg)
{
    const struct load *l = arg;
    PGconn *c = connect(l->connection);
    char take[200];
    (void)snprintf(take, sizeof take,
                   "DELETE FROM queue WHERE id IN (SELECT id FROM queue ORDER BY id"
                   " FOR UPDATE SKIP LOCKED LIMIT %u) RETURNING body",
                   l->batch);
    l->tally->ready = true;
    for (uint64_t done = 0; done < l->tally->jobs;) {
        PQclear(run_sql(c, "BEGIN", NULL));
        PGresult *rows = run_sql(c, take, NULL);
        for (int i = 0; i < PQntuples(rows); i++)
            tally_mark(l->tally, PQgetvalue(rows, i, 0));
        done += (uint64_t)PQntuples(rows);
        if (!PQntuples(rows))
            (void)poll(NULL, 0, EMPTY_MS);
        PQclear(rows);
        PQclear(run_sql(c, "COMMIT", NULL));
    }
    l->tally->last_done_us = clock_us();
    PQfinish(c);
    return 0;
}

int main(int argc, char **argv)
{
    if (argc != 5)
        tally_die("usage: skip_locked CONNECTION JOBS BATCH PAYLOAD");
    struct load l = {.connection = argv[1]};
    l.tally = tally_new(tally_number(argv[2], "JOBS", 1, 1000000000));
    l.batch = (uint32_t)tally_number(argv[3], "BATCH", 1, 100000);
    l.payload = (uint32_t)tally_number(argv[4], "PAYLOAD", INDEX_BYTES, 65536);
    PGconn *c = connect(l.connection);
    PQclear(run_sql(c, "CREATE TABLE queue (id bigserial PRIMARY KEY, body bytea NOT NULL)", NULL));
    PQfinish(c);
    pid_t worker = tally_fork(run_worker, &l);
    tally_await_ready(l.tally, worker);
    insert_all_jobs(&l);
    return tally_finish(l.tally, worker);
}
