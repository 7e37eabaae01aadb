/* cases.h: counts the cases of cases.def that no peer can see. */
#ifndef TESTS_SIM_CASES_H
#define TESTS_SIM_CASES_H

#include "broker/model/batch.h"

/* The batch is durable. `crashes`: the broker will not learn of that. */
void cases_count(const struct batch *b, bool crashes);

#endif
