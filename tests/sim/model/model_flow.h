/* model_flow.h: groups and unique keys, as they were committed. */
#ifndef TESTS_CORE_MODEL_FLOW_H
#define TESTS_CORE_MODEL_FLOW_H

#include "tests/sim/model/model.h"

struct engine;

/* All jobs with the same unique key have the same options. The number in the key's name says
 * which. */
enum { UNIQUE_STARTED, UNIQUE_DEBOUNCED, UNIQUE_ENDED };
#define DEBOUNCE_MS     700
#define DEBOUNCE_MAX_MS 2000

void model_record_lane_names(struct model *m, const struct op *op);
/* Job `at` of an OP_SUBMIT is new, or was merged into `j`. */
void model_flow_add_job(struct model *m, struct known_job *j, const struct op *op, uint32_t at);
void model_flow_on_merge(struct model *m, struct known_job *j, const struct op *op, uint32_t at,
                         struct slice args);
/* Call these before `j` is changed. */
void model_flow_on_update(struct model *m, struct known_job *j, const struct op *op);
void model_check_and_unlist_ended(const struct model *m, struct known_job *j,
                                  const struct end_row *row);
void model_flow_on_unblock(struct model *m, const struct op *op);
/* Checks that the store has not miscounted and the broker is not polling, and notes the batch's
 * changes of limits as stored. Call it after the last operation of a committed batch. */
void model_flow_finish_batch(struct model *m, const struct batch *b);

/* Reads the job's head from the store. Returns false if TABLE_JOB has no row for the ID. */
bool model_read_job_head(struct engine *e, uint64_t id, struct job_head *ret);
/* After a commit, the store's counts for each group must equal a recount. */
void model_flow_check_group_counts(struct model *m, struct engine *e);
/* Does what `musterd --verify` does. */
void model_verify_store(struct engine *e);
/* Checks that the tables of groups are empty, except for groups with limits of their own. Call it
 * when all jobs have ended and all timers have run out. */
void model_check_group_tables_empty(const struct model *m, struct engine *e);

static inline struct known_scope *model_group_scope(struct model *m, const struct known_job *j)
{
    return j->group == NO_NAME ? NULL : &m->limits.groups[j->queue][j->group];
}

static inline bool model_same_group(const struct known_job *a, const struct known_job *b)
{
    return a->group != NO_NAME && a->group == b->group && a->queue == b->queue;
}

#endif
