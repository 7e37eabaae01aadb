/* hooks.h: the only calls that go upward in the core. What happens to a job or a client is told
 * to the folders above, which keep something about it. */
#ifndef BROKER_CORE_HOOKS_H
#define BROKER_CORE_HOOKS_H

#include "broker/core/state.h"

/* A parked run of the schedule goes on: it was retried, or its last worker reported after all. */
void run_revived(struct core *core, struct slice schedule, uint64_t id);
/* Submits the on_failure handler of a job that has failed for good. Call this before appending the
 * job's own change, since the store copies the args from it. Returns false if the handler needs a
 * new lane and none can be created, as at LANES_MAX. */
bool failure_handler_submit(struct core *core, const struct job *failed, struct slice code,
                            struct slice message);
/* An OP_SUBMIT with a verdict is stored, or refused. */
void fire_submitted(struct core *core, const struct op *op);
/* Like waiters_forget(). */
void logs_forget(struct core *core, route_t client);

#endif
