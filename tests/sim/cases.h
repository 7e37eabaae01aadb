/* cases.h: counts the cases of cases.def that no peer can see. */
#ifndef TESTS_SIM_CASES_H
#define TESTS_SIM_CASES_H

#include "broker/core/core.h"

/* Counts the cases in a batch that has just become durable. `crashes` says that the broker crashes
 * before it learns of the commit. */
void cases_count_batch(const struct batch *b, bool crashes);
/* Counts how the workers' breakers have changed. Call it after each event of the core. */
void cases_count_breakers(const struct core *core);
/* Counts the cases among the jobs of an ACT_JOBS. */
void cases_count_jobs_sent(const struct core *core, const struct action *a);

#endif
