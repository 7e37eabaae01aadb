/* exec.h: the handler that runs a command, as described in docs/reference/exec.md. */
#ifndef WORKER_EXEC_EXEC_H
#define WORKER_EXEC_EXEC_H

#include <muster/worker.h>

#include "worker/job_io/command.h"

/* Runs one job; `user` is a struct command. */
void exec_run(muster_run_t *run, void *user);

#endif
