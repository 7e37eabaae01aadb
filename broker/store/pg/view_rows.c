/* view_rows.c: writes the table behind the SQL views. Rows are replaced instead of updated, so that
 * the columns are listed only where the table is created. */
#include "broker/store/pg/view_rows.h"

#include <stdio.h>
#include <stdlib.h>

#include "broker/store/pg/db.h"
#include "proto/base/buf.h"
#include "proto/base/text/text.h"

#define IDS_BYTES  (1u << 20)
#define TRIM_LEAST 1000 /* new jobs between two deletions of the oldest */

struct view_rows {
    struct db db;
    const char *address;
    uint32_t shard, keep;
    uint64_t added; /* jobs written since the oldest rows were deleted */
    struct buf ids; /* job IDs, as the text of a PostgreSQL array */
};

struct view_rows *view_rows_new(const char *address, uint32_t shard, uint32_t keep,
                                struct serving *serving)
{
    struct view_rows *r = calloc(1, sizeof *r);
    if (!r)
        return NULL;
    r->address = address;
    r->shard = shard;
    r->keep = keep;
    r->db.serving = serving;
    r->db.part = SERVING_PARTS; /* its problems delay no job, and are not reported */
    buf_init(&r->ids, IDS_BYTES);
    return r;
}

void view_rows_free(struct view_rows *r)
{
    if (!r)
        return;
    db_close(&r->db);
    buf_fini(&r->ids);
    free(r);
}

const char *view_rows_error(const struct view_rows *r)
{
    return r->db.error;
}

/* Terminates any earlier connection, perhaps of another broker, because it may still be about to
 * write an old page. Commits need no sync, because everything can be written again. */
static int ensure_sole_connection(struct view_rows *r)
{
    char name[DB_NAME_BYTES];
    snprintf(name, sizeof name, "musterd views of shard %u", r->shard);
    bool is_new;
    int error = db_ensure_open(&r->db, r->address, name, &is_new);
    return error || !is_new
               ? error
               : db_run(&r->db,
                        "SELECT pg_terminate_backend(pid) FROM pg_stat_activity"
                        " WHERE datname = current_database() AND usename = current_user"
                        " AND application_name = '%s' AND pid <> pg_backend_pid();"
                        " SET synchronous_commit = off",
                        name);
}

static int format_id_array(struct view_rows *r, struct slice ids)
{
    char id[JOB_ID_TEXT_BYTES];
    buf_reset(&r->ids);
    for (size_t i = 0; i < ids.len / 8; i++) {
        job_id_format(slice_u64_at(ids, i), id);
        buf_printf(&r->ids, "%c%s", i ? ',' : '{', id);
    }
    return buf_printf(&r->ids, "%s", ids.len ? "}" : "{}") || buf_append(&r->ids, "", 1);
}

static int delete_oldest_rows(struct view_rows *r)
{
    r->added = 0;
    return db_run(&r->db,
                  "DELETE FROM muster.job_rows WHERE shard = %u AND id <= (SELECT id FROM"
                  " muster.job_rows WHERE shard = %u ORDER BY id DESC OFFSET %u LIMIT 1)",
                  r->shard, r->shard, r->keep);
}

int view_rows_replace(struct view_rows *r, const struct view_rows_page *page)
{
    char low[JOB_ID_TEXT_BYTES], high[JOB_ID_TEXT_BYTES];
    int error = ensure_sole_connection(r);
    if (!error && format_id_array(r, page->ids))
        error = MUSTER_ENOMEM;
    if (error)
        return error;
    job_id_format(page->low, low);
    job_id_format(page->high, high);
    r->added += page->ids.len / 8;
    error = db_run_with_bytes(
        &r->db, page->jobs, (const char *)r->ids.data,
        "SELECT muster.replace_job_rows(%u, '%s', '%s', $2,"
        " convert_from($1, 'UTF8')::jsonb, to_timestamp(nullif(%llu, 0) / 1000.0))",
        r->shard, low, high, (unsigned long long)page->complete_ms);
    return error || r->added < r->keep / 10 + TRIM_LEAST ? error : delete_oldest_rows(r);
}
