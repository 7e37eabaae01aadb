/* inner.h: this folder's functions: who gets which job, and what becomes of it. */
#ifndef BROKER_CORE_JOBS_INNER_H
#define BROKER_CORE_JOBS_INNER_H

#include "broker/core/state.h"
#include "broker/model/bug.h"

/* ---- ignore_reasons.c ---- */
void tell_ignored(const struct core *core, enum ignore_reason why, uint64_t id, uint32_t run);
/* Reports that the event being handled has no effect, or none on this job and run. Both are 0 if it
 * is not about a job. */
static inline void ignore(const struct core *core, enum ignore_reason why, uint64_t id,
                          uint32_t run)
{
    if (core->options.ignored && !core->failed)
        tell_ignored(core, why, id, run);
}

/* ---- out.c: actions and batches ---- */

/* The open batch. Never NULL: when out of memory, the core fails and returns a scratch batch. */
struct batch *core_batch(struct core *core);
/* Adds an operation to the open batch. Never NULL, as above. */
struct op *core_op(struct core *core, enum op_type type);
/* Adds an OP_END that nobody waits for, so it may wait for the next commit. */
struct op *core_op_delayed_end(struct core *core);
/* Somebody may wait for those ends after all. */
void core_hurry_ends(struct core *core);
/* Adds an action that is sent when batch `after` is durable (0 or a durable one: at once). Fill it
 * in before the next call. */
struct action *core_emit_after(struct core *core, uint64_t after, enum action_type type,
                               route_t route, uint64_t request);
static inline struct action *core_emit(struct core *core, enum action_type type, route_t route,
                                       uint64_t request)
{
    return core_emit_after(core, 0, type, route, request);
}
/* Adds an ID and run to ACT_ABANDON or ACT_STOP_JOBS. Uses as few messages as possible, since a
 * peer's connection accepts a limited number at once. */
struct job_ref {
    uint64_t id;
    uint32_t run;
};
void core_emit_ref(struct core *core, uint64_t after, enum action_type type, route_t route,
                   const struct job_ref *ref);
/* Returns zeroed memory that is valid as long as an action emitted with the same `after`. NULL: the
 * core has failed. */
void *core_memory(struct core *core, uint64_t after, size_t size);
/* Copies bytes into such memory. */
struct slice core_copy(struct core *core, uint64_t after, struct slice bytes);
/* Copies bytes into the open batch, for its operations. */
struct slice core_keep(struct core *core, struct slice bytes);
/* Like slice_copy(); when out of memory, the core fails. */
struct slice core_own(struct core *core, struct slice text);
/* Adds the approximate number of rows that a client's question in the open batch needs. */
void core_add_read_cost(struct core *core, uint64_t read_cost);
/* Seals the open batch and hands it to the store, unless there are enough already. */
void core_seal(struct core *core);
/* From when on core_seal() does that; UINT64_MAX: something else has to happen first. */
uint64_t core_seal_ms(const struct core *core);
/* Whether core_seal would do something. */
bool core_sealable(const struct core *core);
/* The broker has to stop. The step may go on with what it has, since nothing of it is sent. */
void core_fail(struct core *core, const char *text);
/* Calls core_fail() unless an invariant holds. `what` is a string literal that says what is wrong.
 * No input from peers, the disk or the clocks may be able to make `holds` false. */
#define CORE_CHECK(core, holds, what) ((holds) ? (void)0 : core_fail(core, BUG_TEXT(what)))
/* Replaces the actions after the first `kept`, which may be incomplete, with ACT_FATAL, once. */
void core_tell_failure(struct core *core, uint32_t kept);
/* Draws `count` consecutive IDs and returns the first. */
uint64_t core_draw_ids(struct core *core, uint32_t count);
/* Publishes an event about a job. NULL: nobody is watching. */
struct action *publish_job(struct core *core, enum topic topic, uint64_t after,
                           const struct job_head *head, struct slice worker, struct slice code);
/* Publishes an event about a worker, whether or not somebody is watching, because it is also
 * logged. */
struct action *publish_worker(struct core *core, enum topic topic, uint64_t after,
                              struct slice name);

/* A request of a person, or of the core itself, while the store reads for it. */
struct request {
    uint8_t type;     /* enum event_type */
    bool changed;     /* the change has been made; what is read now is the answer */
    bool reread;      /* its jobs had changed while they were being read */
    uint8_t action;   /* PARKED: enum parked_action */
    bool more;        /* for PARKED by filter: there is more after this slice */
    bool metrics;     /* QUEUES: with totals and histograms */
    bool whole;       /* its key is for all queues; otherwise use request_reaches() */
    uint64_t after;   /* for LOG: number of bytes that are already known */
    uint32_t attempt; /* for LOG: which one; 0: the newest */
    route_t route;
    uint64_t request;
    uint32_t hold_ms;
    struct not_resident *not_resident; /* for a worker, not a person */
    uint32_t schedule;                 /* for the runs of this schedule, not for a person */
    struct slice effects; /* enum order_effect of each job, while an order is carried out */
    struct slice text;    /* for a LIST of running jobs: only those with these words, */
    bool no_values;       /* without searching args and results */
    struct list asked;    /* for STATS: in core->stats_asked until it is answered */
};
/* Adds a read for a request to the open batch. NULL: the core has failed. */
struct request *request_new(struct core *core, const struct event *event);
/* Why the store has no room for more, as of the last commit; 0: it has. */
int store_refusal(struct core *core);

/* ---- change.c: every change of a job that is written ---- */

struct run_end { /* how a run ended, as far as it is known */
    struct slice code, message, log, signal, result;
    uint64_t log_bytes;
    struct slice worker; /* who reports it, if no session has the job any more */
    uint64_t started_ms; /* Unix ms, according to the worker; 0: unknown */
    int16_t exit_status;
    uint64_t delay_ms;
    bool has_delay;
    uint8_t hold; /* enum hold_scope */
    bool ran;     /* for some time; it was not returned before it started */
};

/* Ends the job in the state that `event` leads to. `end` may be NULL; its slices must be valid as
 * long as the batch, or be copied with `copy`. The job stays in memory until that is stored. */
void change_end(struct core *core, struct job *job, enum job_event event,
                const struct run_end *end);
/* Removes the job from its place, for good or until the change is stored. Returns true if it was
 * running there. */
bool job_leave(struct core *core, struct job *job);
/* A deleted parked job. */
void change_delete(struct core *core, struct job *job);
/* A run failed, timed out or gave up: the job is retried or parked. */
void change_fail(struct core *core, struct job *job, const struct run_end *end,
                 enum attempt_outcome outcome, bool park);
void change_snooze(struct core *core, struct job *job, const struct run_end *end);
/* `end` describes a run that had started, and is recorded; otherwise NULL. */
void change_release(struct core *core, struct job *job, const struct run_end *end);
/* Its host could not start it: releases it, and counts that. */
void change_give_back(struct core *core, struct job *job, const struct run_end *end);
/* Only a job that was lost alone is known to be the cause, and can be parked for it. */
enum loss { LOSS_UNCOUNTED, LOSS_SHARED, LOSS_ALONE };
void change_lapse(struct core *core, struct job *job, enum loss loss);
void change_due(struct core *core, struct job *job);
/* A person wants it to run: a parked job starts afresh, one that waits for its next attempt keeps
 * its failures, and neither expires any more. `from_start`: deletes its checkpoint and steps. */
void change_revive(struct core *core, struct job *job, bool from_start);
void change_run_now(struct core *core, struct job *job, bool from_start);
/* It is waiting, and its time is up: it expires, or is parked because of its total_timeout. */
void change_overdue(struct core *core, struct job *job);
void change_adopt(struct core *core, struct job *job); /* no longer spent: a session lists it */
/* Its run has made progress in its steps. Forgives its failures and losses now, and not at the next
 * one, because it may sleep for long and would be listed as failed meanwhile. */
void change_forgive(struct core *core, struct job *job);
/* A worker has or had its last run, which therefore does not count as a loss. */
void change_not_lost(struct job *job);
/* Commits a start: a new run number for a spent job, and whatever job_begins() stands for. If the
 * job has a group, the store may refuse it. */
void change_regrant(struct core *core, struct job *job);
/* It has come back after using a start of its group's rate, and has to wait for another one. */
void change_requeue(struct core *core, struct job *job);
/* For many plain completions at once: fills in the row (the jobs must be OUT). `more` is what the
 * worker reported besides the result, and is kept with the attempt; NULL: nothing. */
void change_complete_row(struct core *core, struct job *job, struct end_row *row,
                         struct slice result, const struct run_end *more);
/* Cancels a job that has not ended, and tells the worker that runs it. */
void cancel_job(struct core *core, struct job *job);

/* ---- due.c ---- */
void due_place(struct core *core, struct job *job); /* a stored scheduled job */
void due_leave(struct core *core, struct job *job);
/* Ends a scheduled job's delay; all else that holds it back still does. */
void due_early(struct core *core, struct job *job);
void due_tick(struct core *core);
uint64_t due_deadline(const struct core *core);
bool due_less(const struct heap_node *a, const struct heap_node *b);

/* ---- due.c: overdue jobs ---- */
void overdue_tick(struct core *core);
uint64_t overdue_deadline(const struct core *core);

/* ---- runclock.c: ends runs that exceed their limits ---- */
void run_clock_add(struct core *core, struct job *job);
/* How long the run may take if it starts now. */
uint32_t run_limit_ms(const struct core *core, const struct job *job);
/* Serving clock: when the broker ends the run itself. */
uint64_t overdue_ms(const struct job *job);

/* ---- dispatch.c ---- */
void dispatch(struct core *core);
/* Assigns the job to this session. */
void grant(struct core *core, struct job *job, struct session *s);
void ungrant(struct core *core, struct job *job); /* moves it from OUT or STOPPING to no place */
/* Makes it occupy a slot there, whatever its state. */
void take_slot(struct core *core, struct job *job, struct session *s);
void grant_stopping(struct core *core, struct job *job); /* from OUT to STOPPING */
/* Sends jobs that waited for the commit of a new run number. */
void send_regrants(struct core *core, struct batch *batch);

/* ---- rights.c: the queues that a peer's key includes ---- */
/* A session stays with its first key; returns false for a HELLO with another one. */
bool owner_takes(uint64_t *owner, const struct access **access, const struct event *hello);
bool access_reaches(const struct core *core, const struct access *access, const struct job *job);
/* Copies the rights into the open batch, because the keys file may be reloaded while the store
 * works. NULL: all queues. */
const struct access *access_for_store(struct core *core, const struct access *access);

/* ---- idle.c ---- */
void idle_tick(struct core *core);

/* ---- start_failures.c: kinds that a session's host fails to start ---- */
/* A run did not start; call this after its job has changed. */
void start_failures_add(struct core *core, struct session *s, const struct job *job,
                        const struct run_end *end);
void start_failures_ran(struct core *core, struct session *s, const struct job *job);
/* Whether the session shuns the kind, and gets a job of it only now and then. */
bool start_failures_shuns(const struct session *s, struct slice kind);
/* Whether it may get the first job of the band. For a session with faults. */
bool start_failures_allows(const struct core *core, const struct session *s,
                           const struct band *band, bool prefetch);
void start_failures_granted(struct core *core, struct session *s, const struct job *job);
/* A trial that was never sent has shown nothing, so the next job may go at once. */
void start_failures_withdrawn(struct core *core, struct session *s, const struct job *job);
void start_failures_forget(struct core *core, struct session *s);
void start_failures_tick(struct core *core);
uint64_t start_failures_deadline(const struct core *core);

/* ---- jobs.c ---- */
/* Moves the run's latest progress into the open batch; the job no longer has any. */
struct progress progress_take(struct core *core, struct job *job);

/* ---- sessions.c ---- */
/* Sends ABANDON to the worker, when batch `after` is stored. */
void tell_abandon(struct core *core, const struct session *s, uint64_t id, uint32_t run,
                  uint64_t after);
/* Sends CANCEL to the worker that runs it, when its end is stored. */
void tell_stop(struct core *core, struct job *job);

#endif
