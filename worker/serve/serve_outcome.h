/* serve_outcome.h: sets the outcome of a job from what its process answered, according to the
 * tables in docs/exec.md. */
#ifndef WORKER_SERVE_SERVE_OUTCOME_H
#define WORKER_SERVE_SERVE_OUTCOME_H

#include "worker/exec/command.h"
#include "worker/serve/serve_line.h"

void serve_outcome_answer(muster_run_t *run, const struct command *command,
                          const struct serve_answer *answer);

#endif
