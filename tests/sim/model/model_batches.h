/* model_batches.h: batches of jobs, as they were committed. The rules are written down a second
 * time here, so that model/job_batch.h is not checked against itself. */
#ifndef TESTS_CORE_MODEL_BATCHES_H
#define TESTS_CORE_MODEL_BATCHES_H

#include "tests/sim/model/model.h"

struct engine;

/* Batch n is called bNN, and a set of them has bit n. */
static inline bool set_has(uint64_t set, int batch)
{
    return set >> batch & 1;
}

/* Judges the outcome for job `at` of an OP_SUBMIT. Call it before the job is added. */
void model_batches_on_submit(struct model *m, const struct op *op, uint32_t at, uint8_t outcome,
                             uint64_t id);
void model_batches_init_job(struct known_job *j, const struct job_spec *spec);
/* The store has given the job this state and these flags. */
void model_batches_set_state(struct model *m, struct known_job *j, uint8_t state, uint32_t flags);
/* Call it after `j` has left the list of those alive. */
void model_batches_on_end(struct model *m, struct known_job *j, const struct end_row *row);
/* Call it before each operation of a commit. It updates which members are stopping and which
 * waiters may be released. */
void model_update_stopping_and_releasable(struct model *m, const struct op *op);
/* Notes the cancel of batches. `pattern` is a name, or the first two bytes of one and a star. */
void model_batches_on_cancel(struct model *m, struct slice pattern);
void model_batches_on_crash(struct model *m);

/* After a transaction: reads what has become of the waiters, and compares the counts. */
void model_batches_sync_and_check(struct model *m, struct engine *e);
/* Checks that no waiter is left that could be released or cancelled. Call it when the store and the
 * core are idle. */
void model_batches_check_idle(const struct model *m);
/* Checks that no rows of batches are left. Call it a day after the last job has ended. */
void model_batches_check_gone(struct engine *e);

#endif
