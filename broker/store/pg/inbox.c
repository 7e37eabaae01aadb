/* inbox.c: finds new rows without scanning deleted ones.
 *
 * Transactions do not commit in the order in which they begin, so no number says how far everything
 * has been read. But a PostgreSQL snapshot lists the transactions that were open at that moment:
 * once all rows committed before it are read, new ones can only come from these and from later
 * transactions. This matters when an old open transaction keeps VACUUM from removing deleted rows.
 */
#include "store/pg/inbox.h"

#include <poll.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/buf.h"
#include "base/limits.h"
#include "base/text.h"
#include "store/pg/db.h"

#define ROWS_BYTES     (8 << 20)  /* of args in one read, which may exceed it by one job */
#define SNAPSHOT_BYTES (64 << 10) /* as text, about 10 per open transaction */
#define XID_BYTES      24
#define QUERY_BYTES    768
#define BATCH_BYTES    1792
#define OPTIONS_BYTES  8192 /* more than the largest that muster.submit() writes */
#define REASON_BYTES   256
#define NOTHING_SEEN   "1:1:" /* a snapshot from before all transactions */

/* `since` may be any time, even an infinite one. */
#define AGE_MS "(1000 * date_part('epoch', now() - least(now(), greatest(since, 'epoch'))))::int8"

/* Of the row `r`. With OFFSET, it stays one lookup for each row, whatever the statistics say. */
#define IS_STORED "EXISTS (SELECT FROM muster.inbox_stored WHERE id = r.id AND tx = r.tx OFFSET 0)"

struct place {
    char tx[XID_BYTES];
    uint64_t id;
};

static const struct place first_place = {.tx = "0"};

struct inbox {
    struct db db;
    const char *address;
    uint32_t shard, args_max;
    /* snapshots: `done` has all rows that earlier passes have read, `seen` also those of this one
     */
    struct buf done, seen;
    bool looks;              /* a pass has begun */
    struct place at, before; /* the last row of this read, and of the one before */
};

struct inbox *inbox_new(const char *address, uint32_t shard, uint32_t args_max,
                        struct serving *serving)
{
    struct inbox *i = calloc(1, sizeof *i);
    if (!i)
        return NULL;
    i->address = address;
    i->shard = shard;
    i->args_max = args_max;
    i->db.serving = serving;
    i->db.part = SERVING_PARTS; /* nobody waits for it */
    buf_init(&i->done, SNAPSHOT_BYTES);
    buf_init(&i->seen, SNAPSHOT_BYTES);
    return i;
}

void inbox_free(struct inbox *i)
{
    if (!i)
        return;
    db_close(&i->db);
    buf_fini(&i->done);
    buf_fini(&i->seen);
    free(i);
}

const char *inbox_error(const struct inbox *i)
{
    return i->db.error;
}

static int connect(struct inbox *i)
{
    char name[32];
    snprintf(name, sizeof name, "musterd inbox of shard %u", i->shard);
    bool new;
    int error = db_connect(&i->db, i->address, name, &new);
    /* The table is often empty and then full, so its statistics are outdated. Commits need no sync,
     * because everything can be written again. Waiting for a lock would hide the reason. */
    if (!error && new)
        error = db_run(&i->db,
                       "SET enable_seqscan = off; SET enable_bitmapscan = off;"
                       " SET synchronous_commit = off; SET lock_timeout = '1s';"
                       " LISTEN muster_inbox_%u",
                       i->shard);
    return error;
}

static int keep(struct buf *snapshot, const char *text)
{
    buf_reset(snapshot);
    return buf_append(snapshot, text, strlen(text) + 1);
}

int inbox_begin(struct inbox *i)
{
    int error = connect(i);
    i->looks = false;
    return error ? error : keep(&i->done, NOTHING_SEEN);
}

/* ---- reading ---- */

static struct slice text_at(const PGresult *rows, int row, int column)
{
    return slice_of(PQgetvalue(rows, row, column), (size_t)PQgetlength(rows, row, column));
}

static uint64_t number_at(const PGresult *rows, int row, int column)
{
    return strtoull(PQgetvalue(rows, row, column), NULL, 10);
}

/* Jobs submitted before there was any broker go to the first one that looks, even if their
 * transactions commit later. Our transaction's number makes them count as new. */
static int begin_look(struct inbox *i)
{
    PGresult *rows;
    int error =
        db_rows(&i->db, &rows, NULL,
                "WITH ours AS (UPDATE muster.inbox SET shard = %u, tx = pg_current_xact_id()"
                " WHERE id = ANY (ARRAY(SELECT id FROM muster.inbox r WHERE shard IS NULL AND "
                "NOT " IS_STORED " AND"
                " refused IS NULL FOR UPDATE SKIP LOCKED))) SELECT pg_current_snapshot()",
                i->shard);
    if (error)
        return error;
    error = keep(&i->seen, PQgetvalue(rows, 0, 0));
    PQclear(rows);
    i->looks = true;
    i->at = i->before = first_place;
    return error;
}

static void end_look(struct inbox *i)
{
    struct buf done = i->done;
    i->done = i->seen;
    i->seen = done;
    i->looks = false;
}

static int take_rows(struct inbox *i, const PGresult *rows, inbox_row_fn *take, void *user)
{
    int error = 0, count = PQntuples(rows);
    for (int n = 0; n < count && !error; n++) {
        const struct inbox_row row = {.id = number_at(rows, n, 0),
                                      .kind = text_at(rows, n, 2),
                                      .args = text_at(rows, n, 3),
                                      .key = text_at(rows, n, 4),
                                      .options = text_at(rows, n, 5),
                                      .waited_ms = number_at(rows, n, 6),
                                      .fault =
                                          PQgetisnull(rows, n, 7) ? NULL : PQgetvalue(rows, n, 7)};
        error = take(user, &row);
    }
    i->before = i->at;
    if (count) {
        i->at.id = number_at(rows, count - 1, 0);
        snprintf(i->at.tx, sizeof i->at.tx, "%s", PQgetvalue(rows, count - 1, 1));
    } else {
        end_look(i);
    }
    return error;
}

/* Writes a query for the rows after `at` that the snapshot $1 did not see. */
static void select_new(const struct inbox *i, const struct place *at, int limit,
                       char ret[QUERY_BYTES])
{
    snprintf(ret, QUERY_BYTES,
             "SELECT r.* FROM"
             " (SELECT x AS low, x AS high FROM pg_snapshot_xip($1::pg_snapshot) x UNION ALL SELECT"
             "  greatest(pg_snapshot_xmax($1::pg_snapshot), '%s'), '18446744073709551615') span,"
             " LATERAL (SELECT * FROM muster.inbox r WHERE shard = %u AND refused IS NULL AND"
             "  (tx, id) > (low, CASE WHEN low = '%s' THEN %llu ELSE 0 END) AND tx <= high"
             "  AND NOT " IS_STORED
             "  ORDER BY tx, id LIMIT %d) r WHERE high >= '%s' ORDER BY tx, id LIMIT %d",
             at->tx, i->shard, at->tx, (unsigned long long)at->id, limit, at->tx, limit);
}

/* Why a row cannot be read. No size is found by reading a large value; that of options says little
 * about their text if they are nested or have huge numbers. */
#define FAULT                                                                                      \
    "CASE WHEN octet_length(args) > %u THEN"                                                       \
    "  format('args: %%s bytes of JSON are beyond max-payload or max-memory', octet_length(args))" \
    " WHEN octet_length(kind) > %d THEN 'kind: too long'"                                          \
    " WHEN octet_length(key) > %d THEN 'key: too long'"                                            \
    " WHEN pg_column_size(options) > %d THEN 'options: too large'"                                 \
    " WHEN (options @? 'strict $.* ? (@.type() != \"string\" && (@.type() != \"number\" ||"        \
    "  @ < 0 || @ > 1e18))') IS NOT FALSE THEN"                                                    \
    "  'options: must be an object whose values are texts, or numbers from 0 to 1e18'"             \
    " WHEN octet_length(options::text) > %d THEN 'options: too large'"                             \
    " WHEN getdatabaseencoding() = 'UTF8' THEN NULL"                                               \
    " WHEN NOT muster.fits_utf8(concat_ws(' ', kind, args, key, options)) THEN"                    \
    "  'it has text that cannot be converted to UTF-8' END"

/* Writes a query for as many of the new rows as one read may return. */
static void select_batch(const struct inbox *i, char ret[BATCH_BYTES])
{
    char new[QUERY_BYTES];
    select_new(i, &i->at, INBOX_ROWS, new);
    snprintf(ret, BATCH_BYTES,
             "SELECT r.*, " FAULT
             " AS fault FROM (SELECT r.*, sum(size) OVER (ORDER BY tx, id) - size"
             " AS bytes FROM (SELECT r.*, least(octet_length(args), %u) AS size FROM (%s) r) r) r"
             " WHERE bytes < %d OFFSET 0",
             i->args_max, NAME_MAX_BYTES, KEY_MAX_BYTES, OPTIONS_BYTES, OPTIONS_BYTES, i->args_max,
             new, ROWS_BYTES);
}

int inbox_read(struct inbox *i, inbox_row_fn *row, void *user)
{
    PGresult *rows;
    char batch[BATCH_BYTES];
    int error = i->looks ? 0 : begin_look(i);
    if (error)
        return error;
    select_batch(i, batch);
    error = db_rows(&i->db, &rows, (const char *)i->done.data,
                    "SELECT id, tx, CASE WHEN octet_length(kind) > %d THEN NULL"
                    " WHEN fault IS NULL OR kind ~ '^[!-~]*$' THEN kind END,"
                    " CASE WHEN fault IS NULL THEN args END, CASE WHEN fault IS NULL THEN key END,"
                    " CASE WHEN fault IS NULL THEN options END, " AGE_MS ", fault"
                    " FROM (%s) r ORDER BY tx, id",
                    NAME_MAX_BYTES, batch);
    if (error)
        return error;
    error = take_rows(i, rows, row, user);
    PQclear(rows);
    return error;
}

static int delete_stored(struct inbox *i)
{
    return db_run(
        &i->db, "DELETE FROM muster.inbox WHERE id = ANY (ARRAY(SELECT id FROM muster.inbox r WHERE"
                " id = ANY (ARRAY(SELECT id FROM muster.inbox_stored)) AND " IS_STORED
                " FOR UPDATE SKIP LOCKED));"
                "DELETE FROM muster.inbox_stored s WHERE NOT EXISTS"
                " (SELECT FROM muster.inbox WHERE id = s.id AND tx = s.tx OFFSET 0)");
}

int inbox_count(struct inbox *i, bool skipped_too, struct inbox_counts *ret)
{
    PGresult *rows;
    char new[QUERY_BYTES];
    select_new(i, skipped_too || !i->looks ? &first_place : &i->at, INBOX_COUNT_MAX, new);
    int error = delete_stored(i);
    if (!error)
        error = db_rows(&i->db, &rows, skipped_too ? NOTHING_SEEN : (const char *)i->done.data,
                        "SELECT count(*), max(" AGE_MS "), (SELECT count(*) FROM (SELECT FROM"
                        " muster.inbox WHERE shard = %u AND refused IS NOT NULL LIMIT %d) refused)"
                        " FROM (%s) r",
                        i->shard, INBOX_COUNT_MAX, new);
    if (error)
        return error;
    *ret = (struct inbox_counts){.waiting = number_at(rows, 0, 0),
                                 .oldest_ms = number_at(rows, 0, 1),
                                 .refused = number_at(rows, 0, 2)};
    PQclear(rows);
    return 0;
}

void inbox_step_back(struct inbox *i)
{
    i->at = i->before;
}

/* A reason may quote bytes that the database's encoding lacks, or half of a character. */
int inbox_refuse(struct inbox *i, uint64_t id, const char *why)
{
    char ascii[REASON_BYTES];
    snprintf(ascii, sizeof ascii, "%s", why);
    for (char *c = ascii; *c; c++)
        if (*c < ' ' || *c > '~')
            *c = '?';
    return db_send(&i->db, slice_str(ascii), NULL,
                   "UPDATE muster.inbox SET refused = $1 WHERE id ="
                   " (SELECT id FROM muster.inbox WHERE id = %llu FOR UPDATE SKIP LOCKED)",
                   (unsigned long long)id);
}

/* ---- waiting ---- */

int inbox_sleep(struct inbox *i, bool asleep)
{
    return db_run(&i->db,
                  "INSERT INTO muster.intake VALUES (%u, %s)"
                  " ON CONFLICT (shard) DO UPDATE SET asleep = excluded.asleep",
                  i->shard, asleep ? "true" : "false");
}

void inbox_wait(struct inbox *i, int fd, int ms)
{
    PGnotify *notice;
    struct pollfd fds[] = {{.fd = fd, .events = POLLIN},
                           {.fd = PQsocket(i->db.conn), .events = POLLIN}};
    (void)poll(fds, 2, ms);
    if (fds[1].revents)
        (void)PQconsumeInput(i->db.conn);
    while ((notice = PQnotifies(i->db.conn)) != NULL)
        PQfreemem(notice);
}
