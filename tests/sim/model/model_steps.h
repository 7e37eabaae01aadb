/* model_steps.h: when jobs with steps sleep and wake, as it was committed. */
#ifndef TESTS_SIM_MODEL_MODEL_STEPS_H
#define TESTS_SIM_MODEL_MODEL_STEPS_H

#include "tests/sim/model/model.h"

/* An OP_STEP. */
void model_steps_write(struct model *m, const struct op *op);
void model_steps_update(struct known_job *j, const struct op *op);
/* After a commit, the stored flags and due times must agree with the model. */
void model_steps_recount(struct model *m, struct engine *e);
/* Nothing is on its way to the store, and the core has nothing to do. */
void model_steps_idle(const struct model *m);

#endif
