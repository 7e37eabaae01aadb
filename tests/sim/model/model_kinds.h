/* model_kinds.h: the job counts of each kind, which the store keeps only in memory. */
#ifndef TESTS_SIM_MODEL_MODEL_KINDS_H
#define TESTS_SIM_MODEL_MODEL_KINDS_H

#include "tests/sim/model/model.h"

/* Checks the answers to OP_LANES. Call it after the batch was applied to the model. */
void model_kinds_check_batch(const struct model *m, const struct batch *b);

#endif
