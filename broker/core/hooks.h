/* hooks.h: the only calls that go upward in the core. They notify higher folders, which keep state
 * about a job or a client, of what has happened to it. */
#ifndef BROKER_CORE_HOOKS_H
#define BROKER_CORE_HOOKS_H

#include "broker/core/state.h"

/* Notifies the schedule that a parked job of it is alive again: the job was retried, or its last
 * worker reported after all. */
void run_revived(struct core *core, struct slice schedule, uint64_t id);
/* Notifies the schedule, if the job has one, that a cancelled run has stopped. */
void schedule_run_stopped(struct core *core, uint64_t id);
/* Submits the on_failure handler of a job that has failed for good. Call this before appending the
 * job's own change, since the store copies the args from it. Returns false if the handler needs a
 * new lane and none can be created, as at LANES_MAX. `stopping`: the job is cancelled while it may
 * be running, so the handler has to wait for that run. */
bool failure_handler_submit(struct core *core, const struct job *failed, struct slice code,
                            struct slice message, bool stopping);
/* Called when the store has stored or refused the job of a schedule's run. */
void fire_submitted(struct core *core, const struct op *op);
/* Drops the pending LOG requests of a client whose key has changed. */
void logs_drop_client_questions(struct core *core, route_t client);

#endif
