/* model_step_rows.h: what each row of a job's steps must hold, by the rules of PROTOCOL.md. */
#ifndef TESTS_SIM_MODEL_MODEL_STEP_ROWS_H
#define TESTS_SIM_MODEL_MODEL_STEP_ROWS_H

#include "tests/sim/model/model.h"

/* Both apply a request to the job's rows, and return the result that the store must give it. */
int model_rows_write(const struct model *m, struct known_job *j, const struct step_request *r);
int model_rows_signal(const struct model *m, struct known_job *j, const struct step_request *r);
void model_rows_on_update(struct known_job *j, const struct op *op);
void model_rows_check_store(const struct known_job *j, struct engine *e);

#endif
