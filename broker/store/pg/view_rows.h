/* view_rows.h: the newest jobs as rows of a table, for the views muster.jobs and muster.runs. One
 * thread uses it, on a connection of its own. */
#ifndef BROKER_STORE_PG_VIEW_ROWS_H
#define BROKER_STORE_PG_VIEW_ROWS_H

#include "broker/store/serving.h"
#include "proto/base/err.h"
#include "proto/base/slice.h"

struct job_rows;

/* Jobs that replace those with the same IDs, and all others from `low` to before `high`. */
struct job_rows_page {
    struct slice jobs; /* a JSON array, as of `muster show --json`; null: the job is gone */
    struct slice ids;  /* COL64 */
    uint64_t low, high;
    uint64_t complete_ms; /* Unix ms: with this page, every change up to then is there; or 0 */
};

/* Keeps about `keep` jobs. Does not connect yet. Waits for the database until `serving` says that
 * the broker ends. NULL: out of memory. */
struct job_rows *job_rows_new(const char *address, uint32_t shard, uint32_t keep,
                              struct serving *serving);
void job_rows_free(struct job_rows *r);

/* Connects first if necessary. After an error, the page is not there. */
int job_rows_replace(struct job_rows *r, const struct job_rows_page *page) MUSTER_MUSTCHECK;
/* Why the last call failed. */
const char *job_rows_error(const struct job_rows *r);

#endif
