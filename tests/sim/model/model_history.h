/* model_history.h: the part of the model for the rows of finished jobs. */
#ifndef TESTS_SIM_MODEL_MODEL_HISTORY_H
#define TESTS_SIM_MODEL_MODEL_HISTORY_H

#include "tests/sim/model/model.h"

struct store;

void model_history_on_end(struct model *m, struct known_job *j);
/* Compares the stored history with that of the last call. Call it after every commit and start. */
void model_history_sync_and_check(struct model *m, struct engine *e);
/* Checks that the store finds exactly the jobs in its rows. Call it after a commit has succeeded.
 */
void model_history_check_index(const struct model *m, struct store *s);

#endif
