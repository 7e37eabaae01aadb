/* inner.h: this folder's functions: what workers say. */
#ifndef BROKER_CORE_WORKERS_INNER_H
#define BROKER_CORE_WORKERS_INNER_H

#include "broker/core/inspect/inner.h"

/* ---- reports.c: reports of running jobs ---- */
/* Returns the session that uses the route. NULL: it has to send HELLO, and is told so. */
struct session *reporter(struct core *core, const struct event *event);

/* ---- doubt.c: after a restart ---- */
void doubt_tick(struct core *core); /* ends the grace when it is over, with some jobs per step */
void doubt_heard(struct core *core, struct session *s);

/* ---- not_resident.c: what a worker says about jobs that are not in memory ---- */
void not_resident_results(struct core *core, struct session *s, const struct event *event,
                          const uint32_t *missing, uint32_t count);
void not_resident_held(struct core *core, struct session *s, const uint64_t *ids,
                       const uint32_t *runs, const uint32_t *ms, uint32_t count);
void not_resident_found(struct core *core, struct op *op);
/* Whether the store is already being asked about as many jobs as allowed. Then nothing is accepted
 * that would add more. */
bool not_resident_full(const struct core *core);

/* ---- on_worker.c: jobs that a HELLO lists ---- */
/* Whether the session keeps a run that it lists; otherwise the worker has to abandon it. `ms` is
 * its running time, UINT32_MAX: not started. */
bool held_keep(struct core *core, struct session *s, const struct access *access, struct job *job,
               uint32_t run, uint32_t ms);
/* WELCOME is sent when the store has answered everything about the session, because it says which
 * RESULTS are durable. Only then does the session get jobs. */
void hello_welcome(struct core *core, struct session *s);
void hello_welcomed(struct core *core, const struct action *welcome);

/* ---- on_results.c ---- */
/* What RESULTS says about its job number `at`, besides the outcome. Slices are borrowed from the
 * frame. */
struct run_end run_end_of(const struct event *e, uint32_t at, struct slice result);
/* Why the session's report on this run does not count. It counts for the job's last run, if no
 * other session has the job. */
enum ignore_reason result_refused(const struct core *core, const struct job *job, uint32_t run,
                                  const struct session *s, const struct access *access);
/* A result without effect, which is counted as stale. */
void result_stale(struct core *core, enum ignore_reason why, uint64_t id, uint32_t run);
/* Applies an outcome to a job, whose last run this was. `access` is that of the worker. */
void apply_outcome(struct core *core, struct job *job, enum outcome outcome,
                   const struct run_end *end, const struct access *access);
void results_acknowledge(struct core *core, struct session *s);

/* ---- run_timeouts.c ---- */
void run_clock_tick(struct core *core);

/* ---- drain.c ---- */
void drain_set(struct core *core, struct session *s, bool drained);

#endif
