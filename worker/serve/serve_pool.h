/* serve_pool.h: all processes of --serve: as many for each command as the worker has slots. A
 * handler takes one for a job and returns it. A thread, the keeper, looks after the idle ones: it
 * starts, restarts and ends them, and passes on what they log. */
#ifndef WORKER_SERVE_SERVE_POOL_H
#define WORKER_SERVE_SERVE_POOL_H

#include "worker/serve/serve_child.h"

struct serve_pool;

/* Starts `slots` processes of each command, without waiting for them; if descriptors are too few
 * for all, the others start when jobs want them. Returns 0, MUSTER_ENOMEM or MUSTER_EIO. SIGPIPE
 * must be ignored. */
int serve_pool_new(struct command *const *commands, size_t count, uint32_t slots,
                   struct serve_pool **ret);
/* Closes the standard input of the processes, so that they end by themselves, and ends them after
 * grace_ms. No handler may be running. NULL is allowed. */
void serve_pool_free(struct serve_pool *p, uint32_t grace_ms);

/* Has all processes replaced: idle ones now, others after their job's answer or next checkpoint.
 * For any thread; does not wait. */
void serve_pool_reload(struct serve_pool *p);

/* Returns command `index` of serve_pool_new(), which serve_run() needs as `user`. */
struct serve_program *serve_pool_program(struct serve_pool *p, size_t index);

/* Returns an idle process, preferably a running one. There are as many as there can be jobs, so at
 * most it waits until the keeper has finished with the last one. */
struct serve_child *serve_pool_take(struct serve_program *program);
void serve_pool_give(struct serve_child *c);

#endif
