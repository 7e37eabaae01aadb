/* model_failures.h: failure handlers, and jobs that are discarded instead of parked. */
#ifndef TESTS_SIM_MODEL_MODEL_FAILURES_H
#define TESTS_SIM_MODEL_MODEL_FAILURES_H

#include "tests/sim/model/model.h"

void model_failures_init_job(struct known_job *j, const struct op *op);
void model_check_and_record_handler(struct model *m, const struct op *op,
                                    struct known_job *handler);
/* Call it before the change is applied to `j`. */
void model_failures_on_update(struct model *m, struct known_job *j, const struct job_head *head);
void model_failures_on_end(struct model *m, struct known_job *j, const struct end_row *row);
void model_failures_check_commit(const struct model *m);

#endif
