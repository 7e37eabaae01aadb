/* run.h: what the worker's own handlers and the pool need in addition to the public muster_run_*
 * functions. A handler gets a number (base/os/handle.h), not a pointer to the job. It is valid in
 * the handler's thread until the handler returns. */
#ifndef WORKER_LIB_HANDLER_RUN_H
#define WORKER_LIB_HANDLER_RUN_H

#include <muster/worker.h>

#include "worker/lib/handler/job.h"

/* From now on, this thread runs the job's handler, until run_leave(). job->value must be set. */
void run_enter(struct job *job);
void run_leave(void);
/* Returns the job whose handler is running in this thread, or NULL. */
struct job *run_current(void);
/* The handle that its handler has. */
static inline muster_run_t *run_of(const struct job *job)
{
    return (muster_run_t *)job->value;
}

/* Returns the nominal time of a scheduled run for handlers: RFC 3339 in UTC, with milliseconds only
 * if they are not 0; otherwise empty. `out` has TIME_TEXT_BYTES and is returned. */
const char *run_nominal_time(const muster_run_t *run, char *out);

/* If the job should stop because it gave no sign of life for too long, returns that limit,
 * otherwise 0. */
uint32_t run_stalled_ms(const muster_run_t *run);

/* Returns why the job should stop. For its handler's thread. */
enum job_stop run_stop(const muster_run_t *run);
struct capture;
/* Lets others read the job's log while it is running. `log` must be valid until run_hide_log(),
 * which is called after muster_run_set_log(). For its handler's thread. */
void run_show_log(struct capture *log);
void run_hide_log(struct capture *log);
/* Converts a delay that a handler has named to one for muster_run_snooze() and muster_run_fail(),
 * where 0 would mean the job's own. 1 ms comes after jobs that are ready now. */
static inline uint64_t run_delay_ms(uint64_t named_ms)
{
    return named_ms ? named_ms : 1;
}
/* What a handler has asked for if its job is to run again later. */
struct snooze {
    uint64_t delay_ms; /* 0: the job's own */
    uint8_t hold;      /* enum muster_hold_scope; 0: other jobs go on */
};
/* Calls muster_run_snooze() or muster_run_hold(). */
int run_snooze(muster_run_t *run, struct snooze snooze);
/* The enum muster_hold_scope for "group", "kind" or "queue"; otherwise 0. */
uint8_t run_hold_scope(struct slice word);
/* Like muster_run_park(), but the job is then cancelled, as with discard_failed. */
int run_fail_and_discard(muster_run_t *run, const char *code, const char *message);
/* Like muster_run_snooze(), but the run is recorded as a failure that uses no attempt. */
int run_fail_and_snooze(muster_run_t *run, const char *code, const char *message,
                        uint64_t delay_ms);
/* Sets an outcome that only the worker itself may set: OUTCOME_CANCELLED, OUTCOME_TIMEOUT.
 * Otherwise like muster_run_fail(). */
int run_stopped(muster_run_t *run, enum outcome outcome, const char *code, const char *message);
/* Call this after the handler has returned: sets the outcome if it has none, and a timeout if it
 * exceeded its limit. */
void run_conclude(struct job *job);

#endif
