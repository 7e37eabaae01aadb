/* job_steps.h: what the operations on jobs do with the steps of these jobs. */
#ifndef BROKER_STORE_OPS_JOB_STEPS_H
#define BROKER_STORE_OPS_JOB_STEPS_H

#include "broker/store/inner.h"

/* Makes a job that sleeps in a step due. */
void steps_wake_job(const struct store *s, struct job_head *head);

/* For op_update(): keeps the flags of steps in the job's new head, which the core does not know.
 * Puts the job to sleep if it snoozes for a step, fails the tries that its run has not survived,
 * and drops the steps for a retry from the start. */
int steps_apply_update(struct store *s, struct op *op, const struct job_head *old,
                       struct job_head *head) MUSTER_MUSTCHECK;

/* For op_submit(): whether jobs with this spec are the children or the collector of an open call,
 * whose job is running in the queue of `lane`. */
int steps_is_open_call(struct store *s, const struct lane *lane, const struct job_spec *spec,
                       bool *ret) MUSTER_MUSTCHECK;

#endif
