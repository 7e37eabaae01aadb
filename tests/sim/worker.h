/* worker.h: the simulated workers. */
#ifndef TESTS_SIM_WORKER_H
#define TESTS_SIM_WORKER_H

#include "tests/sim/world.h"

void workers_init(void);
/* Whether the worker is connected, is not draining, and holds no job and no result. */
bool worker_is_idle(const struct process *p);
/* Returns the ID of a random running job, or 0 if there is none, and the name of that job's
 * batch. */
uint64_t workers_random_running_job(struct slice *ret_batch);
/* Makes the worker finish its jobs and send GOODBYE. A new worker then takes its place. */
void worker_drain(struct process *p);
/* Changes how many slots the worker has or can use, as happens with --app. */
void worker_resize_randomly(struct process *p);
/* Makes the worker's runs fail as not executable for the next `ms`. */
void worker_make_starts_fail(struct process *p, uint64_t ms);
/* Makes the worker's runs start, and then fail at once, for the next `ms`. */
void worker_make_runs_fail(struct process *p, uint64_t ms);
/* Calls `visit` for each run that the worker holds or that is on its way to it. The model uses
 * this. */
void worker_each_run(unsigned worker, model_visit_fn *visit, void *ctx);

#endif
