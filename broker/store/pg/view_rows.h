/* view_rows.h: the newest jobs as rows of a table, for the views muster.jobs and muster.runs. One
 * thread uses it, on a connection of its own. */
#ifndef BROKER_STORE_PG_VIEW_ROWS_H
#define BROKER_STORE_PG_VIEW_ROWS_H

#include "broker/store/serving_lease.h"
#include "proto/base/err.h"
#include "proto/base/slice.h"

struct view_rows;

/* Jobs that replace those with the same IDs, and all others from `low` to before `high`. */
struct view_rows_page {
    struct slice jobs; /* a JSON array, as of `muster show --json`; null: the job is gone */
    struct slice ids;  /* COL64 */
    uint64_t low, high;
    uint64_t complete_ms; /* Unix ms: with this page, every change up to then is there; or 0 */
};

/* Keeps about `keep` jobs. Does not connect yet. Waits for the database until `serving` says that
 * the broker ends. NULL: out of memory. */
struct view_rows *view_rows_new(const char *address, uint32_t shard, uint32_t keep,
                                struct serving *serving);
void view_rows_free(struct view_rows *r);

/* Connects first if necessary. After an error, the page is not there. */
int view_rows_replace(struct view_rows *r, const struct view_rows_page *page) MUSTER_MUSTCHECK;
/* Why the last call failed. */
const char *view_rows_error(const struct view_rows *r);

#endif
