/* inner.h: the functions of core/workers/, which handle the messages of workers. */
#ifndef BROKER_CORE_WORKERS_INNER_H
#define BROKER_CORE_WORKERS_INNER_H

#include "broker/core/inspect/inner.h"

/* ---- reports.c: reports of running jobs ---- */
/* Returns the worker session that sent the event, and renews its lease. If the sender has not sent
 * HELLO, sends UNKNOWN and returns NULL. */
struct session *require_worker_session(struct core *core, const struct event *event);

/* ---- doubt.c: after a restart ---- */
/* Ends the restart grace when it is over, and then releases some of the jobs in doubt in each
 * step. */
void doubt_tick(struct core *core);
/* Stops waiting for a session from before the restart. */
void doubt_heard(struct core *core, struct session *s);

/* ---- not_resident.c: what a worker says about jobs that are not in memory ---- */
/* These two have the store look up jobs that a RESULTS or a HELLO names.
 * not_resident_on_lookup_done() continues with the store's answer. */
void not_resident_look_up_results(struct core *core, struct session *s, const struct event *event,
                                  const uint32_t *missing, uint32_t count);
void not_resident_look_up_hello(struct core *core, struct session *s, const uint64_t *ids,
                                const uint32_t *runs, const uint32_t *ms, uint32_t count);
void not_resident_on_lookup_done(struct core *core, struct op *op);
/* Whether the store is already looking up as many jobs as allowed. If so, no message is accepted
 * that would add more. */
bool not_resident_lookups_full(const struct core *core);

/* ---- on_worker.c: jobs that a HELLO lists ---- */
/* Returns whether the session keeps a run that its HELLO lists; otherwise the worker has to abandon
 * it. `ms` is how long the run has lasted, or UINT32_MAX if it has not started. */
bool held_keep(struct core *core, struct session *s, const struct access *access, struct job *job,
               uint32_t run, uint32_t ms);
/* WELCOME is sent when the store has answered everything about the session, because it says which
 * RESULTS are durable. Only then does the session get jobs. */
void hello_welcome(struct core *core, struct session *s);
void hello_welcomed(struct core *core, const struct action *welcome);

/* ---- on_results.c ---- */
/* Returns what RESULTS says about its job at index `at`, besides the outcome. Slices are borrowed
 * from the frame. */
struct run_end run_end_of(const struct event *e, uint32_t at, struct slice result);
/* Returns why the session's report on this run does not count, or WHY_NONE. A report counts if it
 * is about the job's last run, and no other session has the job. */
enum ignore_reason result_refused(const struct core *core, const struct job *job, uint32_t run,
                                  const struct session *s, const struct access *access);
/* Counts a result as stale, and logs why it has no effect. */
void result_stale(struct core *core, enum ignore_reason why, uint64_t id, uint32_t run);
/* Applies the outcome of the job's last run. `access` has the worker's rights. */
void apply_outcome(struct core *core, struct job *job, enum outcome outcome,
                   const struct run_end *end, const struct access *access);
void results_acknowledge(struct core *core, struct session *s);

/* ---- run_timeouts.c ---- */
void time_out_overdue_runs(struct core *core);

/* ---- drain.c ---- */
void session_set_drained(struct core *core, struct session *s, bool drained);

#endif
