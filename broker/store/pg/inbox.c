/* inbox.c: finds new rows without scanning deleted ones.
 *
 * Transactions do not commit in the order in which they begin, so no number says how far everything
 * has been read. But a PostgreSQL snapshot lists the transactions that were open at that moment:
 * once all rows committed before it are read, new ones can only come from these and from later
 * transactions. This matters when an old open transaction keeps VACUUM from removing deleted rows.
 */
#include "broker/store/pg/inbox.h"

#include <poll.h>
#include <stdio.h>
#include <stdlib.h>

#include "broker/store/pg/db.h"
#include "proto/base/buf.h"

#define ROWS_BYTES     (8 << 20)  /* of args in one read, which may exceed it by one job */
#define SNAPSHOT_BYTES (64 << 10) /* as text; about 10 bytes per open transaction */
#define XID_BYTES      24
#define REASON_BYTES   400
#define NOTHING_SEEN   "1:1:" /* a snapshot from before all transactions */

/* Whether the job of inbox row `r` is stored. OFFSET keeps this one lookup per row, whatever the
 * planner's statistics say. */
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
    /* PostgreSQL snapshots, as text. `done` covers the rows that earlier passes have read, and
     * `seen` also those of the current pass. */
    struct buf done, seen;
    bool in_pass;            /* a pass has begun */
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
    i->db.part = SERVING_PARTS; /* its problems delay no job, and are not reported */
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

static int ensure_connected_and_listening(struct inbox *i)
{
    char name[32];
    snprintf(name, sizeof name, "musterd inbox of shard %u", i->shard);
    bool is_new;
    int error = db_ensure_open(&i->db, i->address, name, &is_new);
    /* The table is often empty and then full, so its statistics are outdated. Commits need no sync,
     * because everything can be written again. Without a timeout, waiting for a lock would hide why
     * nothing happens. */
    if (!error && is_new)
        error = db_run(&i->db,
                       "SET enable_seqscan = off; SET enable_bitmapscan = off;"
                       " SET synchronous_commit = off; SET lock_timeout = '1s';"
                       " LISTEN muster_inbox_%u",
                       i->shard);
    return error;
}

static int set_snapshot_text(struct buf *snapshot, const char *text)
{
    buf_reset(snapshot);
    return buf_append(snapshot, text, strlen(text) + 1);
}

int inbox_begin_full_scan(struct inbox *i)
{
    int error = ensure_connected_and_listening(i);
    i->in_pass = false;
    return error ? error : set_snapshot_text(&i->done, NOTHING_SEEN);
}

/* ---- reading ---- */

static struct slice text_at(const PGresult *rows, int row, int column)
{
    return slice_of(PQgetvalue(rows, row, column), (size_t)PQgetlength(rows, row, column));
}

/* Jobs that were submitted before any broker existed go to the first broker that reads the inbox,
 * even if their transactions commit later. They get our transaction's number, so that they count as
 * new. */
static int claim_orphans_and_begin_pass(struct inbox *i)
{
    PGresult *rows;
    int error = db_query_rows(
        &i->db, &rows, NULL,
        "WITH ours AS (UPDATE muster.inbox SET shard = %u, tx = pg_current_xact_id()"
        " WHERE id = ANY (ARRAY(SELECT id FROM muster.inbox r WHERE shard IS NULL AND "
        "NOT " IS_STORED " AND"
        " refused IS NULL FOR UPDATE SKIP LOCKED))) SELECT pg_current_snapshot()",
        i->shard);
    if (error)
        return error;
    error = set_snapshot_text(&i->seen, PQgetvalue(rows, 0, 0));
    PQclear(rows);
    i->in_pass = true;
    i->at = i->before = first_place;
    return error;
}

static void end_pass(struct inbox *i)
{
    struct buf done = i->done;
    i->done = i->seen;
    i->seen = done;
    i->in_pass = false;
}

static int visit_rows_and_advance(struct inbox *i, const PGresult *rows, inbox_row_fn *on_row,
                                  void *user)
{
    int error = 0, count = PQntuples(rows);
    for (int n = 0; n < count && !error; n++) {
        const struct inbox_row row = {.id = db_number_at(rows, n, 0),
                                      .kind = text_at(rows, n, 2),
                                      .args = text_at(rows, n, 3),
                                      .key = text_at(rows, n, 4),
                                      .options = text_at(rows, n, 5),
                                      .waited_ms = db_number_at(rows, n, 6),
                                      .fault =
                                          PQgetisnull(rows, n, 7) ? NULL : PQgetvalue(rows, n, 7),
                                      .group_key = text_at(rows, n, 8),
                                      .unique_key = text_at(rows, n, 9),
                                      .before = PQgetvalue(rows, n, 10)};
        error = on_row(user, &row);
    }
    i->before = i->at;
    if (count) {
        i->at.id = db_number_at(rows, count - 1, 0);
        snprintf(i->at.tx, sizeof i->at.tx, "%s", PQgetvalue(rows, count - 1, 1));
    } else {
        end_pass(i);
    }
    return error;
}

/* The keys are taken out of the options, so that jobs of different groups can share a SUBMIT. */
int inbox_read(struct inbox *i, uint32_t limit, inbox_row_fn *row, void *user)
{
    PGresult *rows;
    int error = i->in_pass ? 0 : claim_orphans_and_begin_pass(i);
    if (!error)
        error = db_query_rows(
            &i->db, &rows, (const char *)i->done.data,
            "SELECT id, tx, kind, args, key,"
            " coalesce((keyed - 'group_key' - 'unique_key')::text, options), age_ms, fault,"
            " keyed ->> 'group_key', keyed ->> 'unique_key', concat_ws(' ',"
            " muster.members_before(%u, id, keyed ->> 'after',"
            " coalesce(keyed ->> 'queue', 'default')),"
            " muster.row_before(%u, id, keyed)) FROM (SELECT *, CASE WHEN"
            " strpos(options, '_key\"') + strpos(options, '\"after\"') > 0 THEN options::jsonb END"
            " AS keyed FROM muster.read_inbox(%u, $1, '%s', %llu, %u, %d, %u) OFFSET 0) r",
            i->shard, i->shard, i->shard, i->at.tx, (unsigned long long)i->at.id, limit, ROWS_BYTES,
            i->args_max);
    if (error)
        return error;
    error = visit_rows_and_advance(i, rows, row, user);
    PQclear(rows);
    return error;
}

static int delete_stored_rows(struct inbox *i)
{
    return db_run(&i->db,
                  "DELETE FROM muster.inbox WHERE id = ANY (ARRAY(SELECT id FROM muster.inbox r"
                  " WHERE id = ANY (ARRAY(SELECT id FROM muster.inbox_stored)) AND " IS_STORED
                  " FOR UPDATE SKIP LOCKED));"
                  "DELETE FROM muster.inbox_stored s WHERE NOT EXISTS"
                  " (SELECT FROM muster.inbox WHERE id = s.id AND tx = s.tx OFFSET 0)");
}

int inbox_purge_stored_and_count(struct inbox *i, bool skipped_too, struct inbox_counts *ret)
{
    PGresult *rows;
    const struct place *at = skipped_too || !i->in_pass ? &first_place : &i->at;
    int error = delete_stored_rows(i);
    if (!error)
        error = db_query_rows(
            &i->db, &rows, skipped_too ? NOTHING_SEEN : (const char *)i->done.data,
            "SELECT count(*), muster.age_ms(min(since)), (SELECT count(*) FROM (SELECT FROM"
            " muster.inbox WHERE shard = %u AND refused IS NOT NULL LIMIT %d) refused)"
            " FROM muster.new_rows(%u, $1, '%s', %llu, %d)",
            i->shard, INBOX_COUNT_MAX, i->shard, at->tx, (unsigned long long)at->id,
            INBOX_COUNT_MAX);
    if (error)
        return error;
    *ret = (struct inbox_counts){.waiting = db_number_at(rows, 0, 0),
                                 .oldest_ms = db_number_at(rows, 0, 1),
                                 .refused = db_number_at(rows, 0, 2)};
    PQclear(rows);
    return 0;
}

void inbox_rewind_last_read(struct inbox *i)
{
    i->at = i->before;
}

/* A reason may quote bytes that the database's encoding lacks, or half of a character. */
int inbox_mark_refused(struct inbox *i, uint64_t id, const char *why)
{
    char ascii[REASON_BYTES];
    snprintf(ascii, sizeof ascii, "%s", why);
    for (char *c = ascii; *c; c++)
        if (*c < ' ' || *c > '~')
            *c = '?';
    return db_run_with_bytes(
        &i->db, slice_str(ascii), NULL,
        "UPDATE muster.inbox SET refused = $1 WHERE id ="
        " (SELECT id FROM muster.inbox WHERE id = %llu FOR UPDATE SKIP LOCKED)",
        (unsigned long long)id);
}

/* ---- waiting ---- */

int inbox_set_asleep(struct inbox *i, bool asleep)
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
