/* pool.h: the threads that run handlers. The I/O thread passes batches of jobs to them and takes
 * back lists of finished ones. All functions except the last five are only for the I/O thread.
 *
 * Threads are created, up to the number of slots, when there is work and none is free. If jobs take
 * microseconds, a thread takes many at once and rarely wakes the I/O thread, which must then check
 * by itself when pool_look_us() says so. */
#ifndef WORKER_LIB_HANDLER_POOL_H
#define WORKER_LIB_HANDLER_POOL_H

#include "worker/lib/handler/job.h"

struct pool;

/* Runs one job, and fills in its outcome fields. */
typedef void pool_run_fn(struct job *job);

/* Returns 0; MUSTER_ENOMEM; MUSTER_EIO if no thread can be created. */
int pool_new(uint32_t slots, pool_run_fn *run, struct pool **ret);
/* Waits for running handlers, starts no others, and frees the pool. Waiting jobs still belong to
 * the caller. */
void pool_free(struct pool *p);

/* Queues the jobs in the batch. Each is returned once by pool_take, whether it was run or
 * revoked. */
void pool_submit(struct pool *p, struct job_batch *batch);
/* Returns finished and revoked jobs, linked by `next`, or NULL. `readable`: pool_fd was
 * readable. */
struct job *pool_take(struct pool *p, bool readable);
/* Returns the reports of jobs that have just reported for the first time, linked by `next`, or
 * NULL. Call this after pool_take(), and use them before its result, so that none of the jobs is
 * gone. */
struct report *pool_reports(struct pool *p);
/* Returns queued jobs that were revoked without running them. */
void pool_purge(struct pool *p);

/* Readable when there is something to take, or pool_expire must be called again. */
int pool_fd(const struct pool *p);
/* Time in microseconds (monotonic) at which to call pool_take even if the descriptor is not
 * readable; UINT64_MAX: never. */
uint64_t pool_look_us(struct pool *p);

/* Wakes the handler of a job after its `stop` was set. */
void pool_stop(struct pool *p, struct job *job);
/* Asks all running jobs to stop. */
void pool_stop_all(struct pool *p, enum job_stop why);
/* Stops jobs that exceeded run_timeout or have stalled. Returns when the next one will (in
 * microseconds), or UINT64_MAX. */
uint64_t pool_expire(struct pool *p, uint64_t now_us);
/* Number of running handlers. */
uint32_t pool_running(struct pool *p);
/* Fills in up to `max` different kinds of running jobs, borrowed from these, and returns their
 * number. */
size_t pool_kinds(struct pool *p, struct slice *ret, size_t max);

/* Returns the log of the thread that runs the job, or has run it; NULL if it has not started. */
struct live_log *pool_log(const struct job *job);

/* In a handler's thread: the job has reported for the first time. */
void pool_reported(struct report *r);
/* In a handler's thread: returns a descriptor that is readable when the job should stop, or a
 * negative error number. */
int pool_cancel_fd(struct job *job);
/* In a handler's thread, which gives up the job because this machine has no process or descriptor
 * left for it: returns whether other jobs of the same broker run, so that one may end. Of several
 * that give up at once, the last sees none. */
bool pool_no_room(struct job *job);
/* In a handler's thread: closes it, so that an idle thread keeps no descriptor. */
void pool_close_cancel_fd(struct job *job);

#endif
