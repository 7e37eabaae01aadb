/* serve_outcome.h: sets the outcome of a job from what its process answered, according to the
 * tables in docs/reference/exec.md. */
#ifndef WORKER_JOB_IO_SERVE_OUTCOME_H
#define WORKER_JOB_IO_SERVE_OUTCOME_H

#include "worker/job_io/command.h"
#include "worker/job_io/serve_line.h"

void serve_outcome_answer(muster_run_t *run, const struct command *command,
                          const struct serve_answer *answer);

#endif
