/* muster/worker.h: run jobs with C functions.
 *
 * To its brokers, one handle is one worker: it has a name, a number of slots, the queues it serves
 * and a handler for each kind. muster_worker_run() communicates in the thread that calls it.
 * Handlers run in up to `slots` threads of their own, so they may block for as long as they like
 * without endangering the worker's lease. Several brokers are served at the same time and share the
 * slots.
 *
 * If a handle is NULL or not a worker, functions return MUSTER_EINVAL; if it was destroyed,
 * MUSTER_ECLOSED; if it belongs to the parent process, MUSTER_ESTATE. muster/common.h has the other
 * conventions. */
#ifndef MUSTER_WORKER_H
#define MUSTER_WORKER_H

#include <muster/common.h>

#ifdef __cplusplus
extern "C" {
#endif

typedef struct muster_worker muster_worker_t;
typedef struct muster_run muster_run_t; /* one attempt at one job, as its handler sees it */

#define MUSTER_DEFAULT_BACKEND "tcp://127.0.0.1:7671"
#define MUSTER_RUN_ID_BYTES    MUSTER_ID_TEXT_BYTES
#define MUSTER_RUN_TOKEN_BYTES 25 /* id, '.', run and NUL */

/* ---- the handle ---- */

struct muster_worker_queue {
    const char *name;
    uint32_t weight; /* share while several queues have jobs, up to 1000000; 0: 1 */
};

struct muster_worker_options {
    /* Backend endpoints, tcp://host:port or ipc://path, at most 256, with one connection each. An
     * entry may name several, separated by commas. None (count 0): those in $MUSTER_BACKEND,
     * otherwise MUSTER_DEFAULT_BACKEND. */
    const char *const *brokers;
    size_t broker_count;
    /* File with this worker's secret key, and the broker's public key, as in struct
     * muster_client_options. */
    const char *key, *server_key;
    const struct muster_worker_queue *queues; /* none (count 0): "default" */
    size_t queue_count;                       /* at most 256 */
    bool strict;                              /* take the queues in order instead of by weight */
    uint32_t slots; /* number of handlers to run at once, at most 65536; 0: the number of cores */
    const char
        *name; /* label for people: 1 to 128 of [A-Za-z0-9._:/-]; NULL: host and process id */
    uint64_t drain_ms; /* time that running handlers have after muster_worker_drain(); 0: 25 s */
    /* Both are called in the thread of muster_worker_run(), and may be NULL. */
    /* whenever a broker has welcomed the worker */
    void (*on_ready)(void *user, const char *name, const char *session, uint32_t slots);
    /* when a connection is lost (trouble) or restored, or a broker refuses something (trouble) */
    void (*on_log)(void *user, bool trouble, const char *text);
    void *user; /* for both */
};

/* Creates a worker, without connecting or starting a thread. `options` may be NULL. Returns
 * MUSTER_EINVAL if an option is not valid, with the reason in `why` (unless why_bytes is 0);
 * MUSTER_ENOMEM; MUSTER_EIO; or MUSTER_EFULL above 65536 handles. *ret_worker is then NULL. */
MUSTER_API int muster_worker_new(const struct muster_worker_options *options,
                                 muster_worker_t **ret_worker, char *why, size_t why_bytes);

/* A handler runs one job in a thread of the worker's pool, and sets its outcome with one of the
 * functions below. If it sets none, the job is completed. `run` is valid only until the handler
 * returns, and only in its thread, except for muster_run_cancelled(); elsewhere and later,
 * functions return MUSTER_ESTATE. A handler must not call exit(). */
typedef void muster_handler_fn(muster_run_t *run, void *user);

/* Sets the function for jobs of this kind; "*" is for all kinds without a function of their own.
 * Any thread; does not block. Returns MUSTER_EINVAL for an invalid name, a NULL, or a second
 * function for the same kind; MUSTER_EFULL above 1024 kinds; MUSTER_ESTATE after
 * muster_worker_run() was called. */
MUSTER_API int muster_worker_handle(muster_worker_t *worker, const char *kind,
                                    muster_handler_fn *fn, void *user);

/* Asks the brokers to let this worker keep its jobs while they do not hear from it for up to `ms`,
 * for networks that stall. The limit is never shorter than a broker's lease; 0 leaves it to the
 * broker. Any thread; does not block. Returns MUSTER_EINVAL above one hour; MUSTER_ESTATE after
 * muster_worker_run() was called. */
MUSTER_API int muster_worker_set_max_silence(muster_worker_t *worker, uint64_t ms);

/* Returns how many handlers may run at once, at least 1, or a negative error number. Any thread;
 * does not block. */
MUSTER_API int muster_worker_slots(muster_worker_t *worker);

/* Runs jobs until the worker is drained or stopped, and waits for missing brokers forever. Returns
 * 0 if it was drained and every result is acknowledged; MUSTER_ETIMEOUT if something was left (a
 * handler that did not end, or a result that no broker acknowledged); MUSTER_EINVAL if there is no
 * handler; MUSTER_ESTATE if it was called before, since it works only once per handle; MUSTER_EIO
 * or MUSTER_ENOMEM if there is no descriptor, thread or memory. Signals are up to the caller; the
 * pool's threads block all of them. */
MUSTER_API int muster_worker_run(muster_worker_t *worker);

/* Takes no more jobs, returns those that have not started, and waits up to drain_ms for running
 * ones. Then it asks these to stop and returns them as well; none of this counts as a failure. Jobs
 * with a checkpoint are asked to stop at once, since they can continue elsewhere. Returns
 * immediately. Can be called from any thread and in signal handlers. */
MUSTER_API int muster_worker_drain(muster_worker_t *worker);
/* Asks all handlers to stop at once, and ends muster_worker_run() within a second. Returns
 * immediately. Can be called from any thread and in signal handlers. */
MUSTER_API int muster_worker_stop(muster_worker_t *worker);

/* Waits for handlers that are still running, frees everything behind the handle, and sets *worker
 * to NULL. Returns 0, also for NULL and *worker == NULL; MUSTER_ECLOSED if it is already destroyed;
 * MUSTER_ESTATE while muster_worker_run() is running and in one of its own handlers, and then does
 * nothing. Not for signal handlers. */
MUSTER_API int muster_worker_destroy(muster_worker_t **worker);

/* ---- in a handler: about the job ----
 *
 * None of these blocks. After the run is over, in other threads and for NULL, they return "", NULL
 * with 0 bytes, or 0. `ret_bytes` may be NULL. Pointers are valid until the handler returns. */

/* The job's ID as people see it; returns `out`. */
MUSTER_API const char *muster_run_id(const muster_run_t *run, char out[MUSTER_RUN_ID_BYTES]);
/* "ID.RUN", which changes and grows with every run of the job: a fencing token for other systems.
 * Returns `out`. */
MUSTER_API const char *muster_run_token(const muster_run_t *run, char out[MUSTER_RUN_TOKEN_BYTES]);
/* The job's kind, without a NUL at its end. */
MUSTER_API const char *muster_run_kind(const muster_run_t *run, size_t *ret_bytes);
/* The job's queue, without a NUL at its end. */
MUSTER_API const char *muster_run_queue(const muster_run_t *run, size_t *ret_bytes);
/* The name of the schedule that created the job, without a NUL at its end; NULL and 0 bytes: none
 * did. */
MUSTER_API const char *muster_run_schedule(const muster_run_t *run, size_t *ret_bytes);
/* The time for which the schedule planned this run, however late it starts, as Unix time in ms; 0:
 * no schedule created the job. */
MUSTER_API uint64_t muster_run_nominal_time_ms(const muster_run_t *run);
/* Failures so far + 1. */
MUSTER_API uint32_t muster_run_attempt(const muster_run_t *run);
/* The attempt whose failure is the job's last, unless a checkpoint grants more. */
MUSTER_API uint32_t muster_run_max_attempts(const muster_run_t *run);
/* The time limit for one attempt. */
MUSTER_API uint64_t muster_run_timeout_ms(const muster_run_t *run);
/* The args, one msgpack value; never NULL in the handler. */
MUSTER_API const void *muster_run_args(const muster_run_t *run, size_t *ret_bytes);
/* What was submitted as `meta`, or NULL and 0 bytes. */
MUSTER_API const void *muster_run_meta(const muster_run_t *run, size_t *ret_bytes);
/* The submitter's traceparent (W3C Trace Context), without a NUL at its end, or NULL and 0
 * bytes. */
MUSTER_API const char *muster_run_traceparent(const muster_run_t *run, size_t *ret_bytes);
/* The key of the job's group, UTF-8 without a NUL at its end, or NULL and 0 bytes. */
MUSTER_API const char *muster_run_group(const muster_run_t *run, size_t *ret_bytes);
/* The name of the job's batch, without a NUL at its end, or NULL and 0 bytes. */
MUSTER_API const char *muster_run_batch(const muster_run_t *run, size_t *ret_bytes);
/* The same for the batches that it has waited for, with commas between. */
MUSTER_API const char *muster_run_after(const muster_run_t *run, size_t *ret_bytes);
/* The maximum size of the result, in bytes. */
MUSTER_API size_t muster_run_result_max(const muster_run_t *run);

/* The last checkpoint that an earlier attempt wrote, one msgpack value; NULL and 0 bytes: start
 * from the beginning. */
MUSTER_API const void *muster_run_last_checkpoint(const muster_run_t *run, size_t *ret_bytes);

/* True when the handler should stop soon: the job was cancelled or runs elsewhere, its time is up,
 * or the worker is stopping; also after the handler has returned. This is cheap, so check often.
 * Any thread. An outcome that the handler sets afterwards still counts, except after a timeout. */
MUSTER_API bool muster_run_cancelled(const muster_run_t *run);
/* A descriptor that becomes readable when muster_run_cancelled() becomes true, for poll(). It
 * belongs to the worker, so do not read or close it. Negative: an error number (MUSTER_EIO: no
 * descriptor). */
MUSTER_API int muster_run_cancel_fd(const muster_run_t *run);

/* ---- in a handler: while it runs ----
 *
 * Call both as often as you like: they take less than a microsecond, do not block, and copy their
 * arguments. The latest call counts. They return 0; MUSTER_EINVAL; MUSTER_ENOMEM; or MUSTER_ESTATE
 * in another thread and after the handler has returned. After an error, the earlier report is still
 * valid. */

/* As the `total` of muster_run_progress(): `done` is a count, and has no percentage. */
#define MUSTER_TOTAL_UNKNOWN UINT64_MAX

/* Reports progress for people: `done` of `total`, in any unit, and up to 200 bytes of text; a
 * longer one is cut, and NULL means none. If `done` is above `total`, that means everything; a
 * total of 0 is MUSTER_EINVAL. This has no effect on the job, and reaches the broker within about a
 * second. */
MUSTER_API int muster_run_progress(muster_run_t *run, uint64_t done, uint64_t total,
                                   const char *text);
/* Saves where the next attempt can continue: everything up to here is done. It gets the value from
 * muster_run_last_checkpoint(), however this attempt ends. `value` is one msgpack value (otherwise
 * MUSTER_EINVAL) of up to 65,536 bytes (otherwise MUSTER_ETOOBIG). Write it after the work. It is
 * stored within about a second, and at the latest with the end of this attempt, so if the worker
 * dies suddenly, that much work is repeated. When its worker is draining, a handler that has
 * written a checkpoint is asked to stop at once. If it then returns without an outcome, the job
 * continues elsewhere. */
MUSTER_API int muster_run_checkpoint(muster_run_t *run, const void *value, size_t value_bytes);

/* ---- in a handler: the outcome ----
 *
 * Each returns 0; MUSTER_ESTATE if an outcome was set before, in another thread, and after the
 * handler has returned; MUSTER_EINVAL if `run` is NULL; MUSTER_ENOMEM. On an error, no outcome was
 * set. None of them blocks, and arguments are copied. */

/* Completed. `result` is one msgpack value (otherwise MUSTER_EINVAL) of up to
 * muster_run_result_max() bytes (otherwise MUSTER_ETOOBIG); 0 bytes: none. */
MUSTER_API int muster_run_complete(muster_run_t *run, const void *result, size_t result_bytes);
/* Failed: tried again after the job's backoff, or after retry_after_ms if that is not 0 (1: at
 * once), up to max_attempts times. `code` (up to 128 bytes) is for programs, `message` (up to 1024)
 * for people. Longer ones are cut, and NULL is empty. */
MUSTER_API int muster_run_fail(muster_run_t *run, const char *code, const char *message,
                               uint64_t retry_after_ms);
/* Failed for good: parked for somebody to retry or delete. */
MUSTER_API int muster_run_park(muster_run_t *run, const char *code, const char *message);
/* No longer wanted: ends as cancelled, with the code "discarded". */
MUSTER_API int muster_run_discard(muster_run_t *run);
/* Run again after this delay; 0: after the base delay of the job's backoff; 1: at once, after the
 * jobs that are ready now. This does not count as a failure. */
MUSTER_API int muster_run_snooze(muster_run_t *run, uint64_t delay_ms);
/* Which jobs a hold concerns. */
enum muster_hold_scope {
    MUSTER_HOLD_GROUP = 1, /* the job's group, or its kind if it has none */
    MUSTER_HOLD_KIND,
    MUSTER_HOLD_QUEUE
};
/* Snoozes the job, and for as long (at most 24 h) no worker gets another job of the scope: for an
 * API that has answered 429. MUSTER_EINVAL if the delay is 0 or the scope is unknown. */
MUSTER_API int muster_run_hold(muster_run_t *run, uint64_t delay_ms, enum muster_hold_scope scope);
/* Run again at once, perhaps elsewhere. This does not count as a failure. */
MUSTER_API int muster_run_release(muster_run_t *run);

/* These may be combined with an outcome, at any time before the handler returns: */
/* Sets the log, of which the last 64 KiB are kept. Replaces an earlier one. */
MUSTER_API int muster_run_set_log(muster_run_t *run, const void *log, size_t log_bytes);
/* If a process did the work: its exit status (0 to 255), or the name of the signal that ended it
 * ("SIGKILL"). */
MUSTER_API int muster_run_set_exit(muster_run_t *run, int exit_status, const char *signal);

#ifdef __cplusplus
}
#endif

#endif
