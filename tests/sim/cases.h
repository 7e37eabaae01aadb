/* cases.h: counts the cases of cases.def that no peer can see. */
#ifndef TESTS_SIM_CASES_H
#define TESTS_SIM_CASES_H

#include "broker/model/batch.h"

/* Counts the cases in a batch that has just become durable. `crashes` says that the broker crashes
 * before it learns of the commit. */
void cases_count_batch(const struct batch *b, bool crashes);

#endif
