/* serve.h: the handler that passes jobs to processes that stay, as described in
 * docs/reference/exec.md ("Persistent handlers"). */
#ifndef WORKER_SERVE_SERVE_H
#define WORKER_SERVE_SERVE_H

#include "worker/serve/serve_pool.h"

/* Runs one job; `user` is a struct serve_program. */
void serve_run(muster_run_t *run, void *user);

#endif
