/* worker.h: workers. */
#ifndef TESTS_SIM_WORKER_H
#define TESTS_SIM_WORKER_H

#include "tests/sim/world.h"

void workers_init(void);
/* It holds no job and no result. */
bool worker_idle(const struct process *p);
/* Any job that a handler runs now: its ID or 0, and the name of its batch. */
uint64_t workers_some_job(struct slice *ret_batch);
/* It finishes what it has and says GOODBYE; then another takes its place. */
void worker_drain(struct process *p);
/* It can use fewer slots, or has other ones, as with --app. */
void worker_resize(struct process *p);
void worker_break_host(struct process *p, uint64_t ms);
/* For struct model. */
void worker_each_run(unsigned worker, model_visit_fn *visit, void *ctx);

#endif
