/* model_steps.h: when jobs with steps sleep and wake, as it was committed. */
#ifndef TESTS_SIM_MODEL_MODEL_STEPS_H
#define TESTS_SIM_MODEL_MODEL_STEPS_H

#include "tests/sim/model/model.h"

/* Notes a committed OP_STEP, and checks which run has written it. */
void model_steps_on_write(struct model *m, const struct op *op);
void model_steps_on_update(struct known_job *j, const struct op *op);
/* Returns how many new jobs of the submit max_waiting must admit. Call it before they are added. */
uint64_t model_queue_room(const struct model *m, const struct op *op);
/* Checks after a commit that the jobs' stored flags and due times agree with the model. */
void model_steps_check_store(struct model *m, struct engine *e);
/* Checks that no job sleeps on after its signal. Call it when the store and the core are idle. */
void model_steps_check_idle(const struct model *m);

#endif
