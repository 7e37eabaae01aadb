/* model_retries.h: checks that a job which only waits for a retry gives way to a newer one, and
 * that no other job does. The newer job is the next run of its schedule, or has its unique key. */
#ifndef TESTS_SIM_MODEL_MODEL_RETRIES_H
#define TESTS_SIM_MODEL_MODEL_RETRIES_H

#include "tests/sim/model/model.h"

/* Call these before `j` is changed. */
void model_retries_on_update(struct model *m, struct known_job *j, const struct op *op);
void model_retries_on_end(struct model *m, struct known_job *j, const struct end_row *row);
/* Call this after `j` was added or changed. */
void model_retries_on_job_changed(struct model *m, struct known_job *j);
void model_retries_check_skip(const struct model *m, const struct verdict_op *v);
/* Whether the broker has to end the job soon. Call it when no batch is on its way to the store. */
bool model_retries_must_give_way(const struct model *m, struct known_job *j);

#endif
