/* no_libpq.c: replaces the PostgreSQL store if musterd was built without libpq. */
#include <stdio.h>

#include "broker/store/pg/inbox.h"
#include "broker/store/pg/pg.h"
#include "broker/store/pg/view_rows.h"

static int report_no_libpq(char *why, size_t why_size)
{
    snprintf(why, why_size,
             "this musterd was built without PostgreSQL support: rebuild it with libpq (Debian: "
             "libpq-dev)");
    return MUSTER_ENOTFOUND;
}

int store_open_pg(struct store **ret, struct boot *ret_boot, const struct store_options *options,
                  const struct pg_options *pg, char *why, size_t why_size)
{
    (void)ret, (void)ret_boot, (void)options, (void)pg;
    return report_no_libpq(why, why_size);
}

int engine_pg_open(struct engine **ret, const struct store_options *options,
                   const struct pg_options *pg, char *why, size_t why_size)
{
    (void)ret, (void)options, (void)pg;
    return report_no_libpq(why, why_size);
}

void pg_invalidate_copy(const char *data)
{
    (void)data;
}

int pg_migrate(const char *address, struct buf *ret_text)
{
    char why[256];
    (void)address;
    int error = report_no_libpq(why, sizeof why);
    (void)buf_printf(ret_text, "%s", why);
    return error;
}

int pg_import_shard(const struct pg_move *m, char *why, size_t why_size)
{
    (void)m;
    return report_no_libpq(why, why_size);
}

int pg_export_shard(const struct pg_move *m, char *why, size_t why_size)
{
    (void)m;
    return report_no_libpq(why, why_size);
}

int pg_check_address(const char *address, char *why, size_t why_size)
{
    (void)address;
    return report_no_libpq(why, why_size);
}

bool pg_has_password(const char *address)
{
    (void)address;
    return false;
}

/* ---- the inbox, which needs a store that cannot be opened here ---- */

struct inbox *inbox_new(const char *address, uint32_t shard, uint32_t args_max,
                        struct serving *serving)
{
    (void)address, (void)shard, (void)args_max, (void)serving;
    return NULL;
}

void inbox_free(struct inbox *i)
{
    (void)i;
}

const char *inbox_error(const struct inbox *i)
{
    (void)i;
    return "";
}

int inbox_begin_full_scan(struct inbox *i)
{
    (void)i;
    return MUSTER_ENOTFOUND;
}

int inbox_read(struct inbox *i, uint32_t limit, inbox_row_fn *row, void *user)
{
    (void)i, (void)limit, (void)row, (void)user;
    return MUSTER_ENOTFOUND;
}

void inbox_rewind_last_read(struct inbox *i)
{
    (void)i;
}

int inbox_mark_refused(struct inbox *i, uint64_t id, const char *why)
{
    (void)i, (void)id, (void)why;
    return MUSTER_ENOTFOUND;
}

int inbox_purge_stored_and_count(struct inbox *i, bool skipped_too, struct inbox_counts *ret)
{
    (void)i, (void)skipped_too, (void)ret;
    return MUSTER_ENOTFOUND;
}

int inbox_set_asleep(struct inbox *i, bool asleep)
{
    (void)i, (void)asleep;
    return MUSTER_ENOTFOUND;
}

void inbox_wait(struct inbox *i, int fd, int ms)
{
    (void)i, (void)fd, (void)ms;
}

/* ---- the views of its jobs ---- */

struct view_rows *view_rows_new(const char *address, uint32_t shard, uint32_t keep,
                                struct serving *serving)
{
    (void)address, (void)shard, (void)keep, (void)serving;
    return NULL;
}

void view_rows_free(struct view_rows *r)
{
    (void)r;
}

int view_rows_replace(struct view_rows *r, const struct view_rows_page *page)
{
    (void)r, (void)page;
    return MUSTER_ENOTFOUND;
}

const char *view_rows_error(const struct view_rows *r)
{
    (void)r;
    return "";
}
