/* view.h: collects everything that users see of a job from its record and attempts. */
#ifndef BROKER_STORE_OPS_VIEW_H
#define BROKER_STORE_OPS_VIEW_H

#include "broker/store/inner.h"

/* Returns true, and sets the result, if the read has to be repeated in a later commit. That limits
 * the memory for answers, however many clients read at once. */
bool defer_read_if_full(const struct store *s, struct op *op);
/* Copies what `r` borrows into `page`, and reads the attempts if the job has a row by id. */
int view_of_record(struct store *s, const struct record *r, uint32_t preview, struct page *page,
                   struct job_view *ret) MUSTER_MUSTCHECK;
/* Adds the group of a blocked job to its view. Call flow_flush() before reading the job. */
int view_add_group(struct store *s, struct page *page, struct job_view *job) MUSTER_MUSTCHECK;
/* The same for a batch that keeps a waiter blocked; one with parked members, if there is one. */
int view_add_awaited_batch(struct store *s, struct page *page,
                           struct job_view *job) MUSTER_MUSTCHECK;
/* Raises *after to just below the first ID that a filter for batches can match. UINT64_MAX: it
 * matches none. Call flow_flush() first. */
int job_batch_skip_earlier_ids(struct store *s, struct slice wanted,
                               uint64_t *after) MUSTER_MUSTCHECK;

#endif
