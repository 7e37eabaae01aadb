/* view_rows.h: the newest jobs as rows of a table, for the views muster.jobs and muster.runs. One
 * thread uses it, on a connection of its own. */
#ifndef BROKER_STORE_PG_VIEW_ROWS_H
#define BROKER_STORE_PG_VIEW_ROWS_H

#include "broker/store/serving_lease.h"
#include "proto/base/err.h"
#include "proto/base/slice.h"

struct view_rows;

/* A page of jobs. They replace the rows with the same IDs, and all other rows with IDs from `low`
 * up to, but not including, `high`. */
struct view_rows_page {
    struct slice jobs; /* a JSON array, as of `muster show --json`; null: the job is gone */
    struct slice ids;  /* COL64 */
    uint64_t low, high;
    uint64_t complete_ms; /* Unix ms: with this page, every change up to then is there; or 0 */
};

/* Creates a writer that keeps about `keep` jobs, without connecting; returns NULL if memory is
 * short. It waits for the database until `serving` says that the broker shuts down. */
struct view_rows *view_rows_new(const char *address, uint32_t shard, uint32_t keep,
                                struct serving *serving);
void view_rows_free(struct view_rows *r);

/* Writes the page, and connects first if necessary. After an error, the caller has to write the
 * page again. */
int view_rows_replace(struct view_rows *r, const struct view_rows_page *page) MUSTER_MUSTCHECK;
/* Why the last call failed. */
const char *view_rows_error(const struct view_rows *r);

#endif
