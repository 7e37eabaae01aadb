/* model_lifetime.h: the part of the model for idempotency_until and retain_for. */
#ifndef TESTS_SIM_MODEL_MODEL_LIFETIME_H
#define TESTS_SIM_MODEL_MODEL_LIFETIME_H

#include "tests/sim/model/model.h"

/* Call for job `at` of a committed submit, after a new job has been added to the model. */
void model_lifetime_on_submit(struct model *m, const struct op *op, uint32_t at, uint8_t outcome,
                              uint64_t id);
void model_lifetime_on_end(struct known_job *j, const struct end_row *row);
/* Checks the jobs that an OP_JOBS or OP_LIST has found. Other operations are ignored. */
void model_lifetime_check_read(const struct model *m, const struct op *op);

#endif
