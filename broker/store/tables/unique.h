/* unique.h: unique keys (claim.c). A submit is merged into the job that holds its key, and with
 * debounce it replaces that job's args and postpones it. */
#ifndef BROKER_STORE_TABLES_UNIQUE_H
#define BROKER_STORE_TABLES_UNIQUE_H

#include "broker/model/batch.h"
#include "proto/base/err.h"

struct store;

/* Finds the job into which a submit with this spec is merged. *ret_id is 0 if there is none. */
int unique_holder(struct store *s, uint32_t lane, const struct job_spec *spec,
                  uint64_t *ret_id) MUSTER_MUSTCHECK;
/* Gives the key to a new job. */
int unique_claim(struct store *s, uint32_t lane, struct slice key, uint64_t id) MUSTER_MUSTCHECK;
/* Merges a debounced job of the OP_SUBMIT into the job `holder`. */
int unique_debounce(struct store *s, const struct op *op, uint64_t holder,
                    struct slice args) MUSTER_MUSTCHECK;
/* Call before a job's head is replaced. If its time has come, but it was postponed meanwhile, this
 * schedules `head` again. `spec` is the stored one, and may change. */
void unique_postpone(const struct job_head *old, struct job_head *head, struct job_spec *spec);

#endif
