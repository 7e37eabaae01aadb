/* serve_outcome.h: sets the outcome of a job from what its process answered or did instead,
 * according to the tables in docs/exec.md. */
#ifndef WORKER_SERVE_SERVE_OUTCOME_H
#define WORKER_SERVE_SERVE_OUTCOME_H

#include "worker/serve/serve_child.h"
#include "worker/serve/serve_line.h"

/* It answered. */
void serve_outcome_answer(muster_run_t *run, const struct command *command,
                          const struct serve_answer *answer);
/* It broke the protocol: a failure with this code. */
void serve_outcome_fault(muster_run_t *run, const char *code, const char *message);
/* It ended in the middle of the job. */
void serve_outcome_end(muster_run_t *run, const struct serve_child *c);
/* No process has started the job: it was told to stop, its command cannot be started, or others
 * took too long. */
void serve_outcome_unbegun(muster_run_t *run, const struct serve_child *c);

#endif
