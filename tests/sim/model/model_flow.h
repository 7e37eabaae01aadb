/* model_flow.h: groups and unique keys, as they were committed. */
#ifndef TESTS_CORE_MODEL_FLOW_H
#define TESTS_CORE_MODEL_FLOW_H

#include "tests/sim/model/model.h"

struct engine;

/* All jobs with a unique key have the same options, so its name says what they are. */
enum { UNIQUE_STARTED, UNIQUE_DEBOUNCED, UNIQUE_ENDED };
#define DEBOUNCE_MS     700
#define DEBOUNCE_MAX_MS 2000

void model_commit_lane(struct model *m, const struct op *op);
/* Job `at` of an OP_SUBMIT is new, or was merged into `j`. */
void model_flow_add(struct model *m, struct known_job *j, const struct op *op, uint32_t at);
void model_flow_merge(struct model *m, struct known_job *j, const struct op *op, uint32_t at,
                      struct slice args);
/* Call these before `j` is changed. */
void model_flow_update(struct model *m, struct known_job *j, const struct op *op);
void model_flow_end(const struct model *m, struct known_job *j, const struct end_row *row);
void model_flow_unblock(struct model *m, const struct op *op);
/* After the batch's operations. */
void model_flow_committed(struct model *m, const struct batch *b);

/* False if the job has no row by ID. */
bool model_read_head(struct engine *e, uint64_t id, struct job_head *ret);
/* After a commit, the store's counts for each group must equal a recount. */
void model_flow_recount(struct model *m, struct engine *e);
/* Does what `musterd --verify` does. */
void model_flow_verify(struct engine *e);
/* When all jobs have ended and all times have passed, only own limits are left. */
void model_flow_at_rest(const struct model *m, struct engine *e);

static inline struct known_scope *model_group(struct model *m, const struct known_job *j)
{
    return j->group == NO_NAME ? NULL : &m->limits.groups[j->queue][j->group];
}

static inline bool model_together(const struct known_job *a, const struct known_job *b)
{
    return a->group != NO_NAME && a->group == b->group && a->queue == b->queue;
}

#endif
