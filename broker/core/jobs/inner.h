/* inner.h: the functions of core/jobs/, which decide which worker gets which job, and what becomes
 * of it. */
#ifndef BROKER_CORE_JOBS_INNER_H
#define BROKER_CORE_JOBS_INNER_H

#include "broker/core/state.h"
#include "broker/model/bug.h"

/* ---- ignore_reasons.c ---- */
/* Calls options.ignored, which must be set. Use report_ignored() instead. */
void call_ignored_hook(const struct core *core, enum ignore_reason why, uint64_t id, uint32_t run);
/* Reports that the event being handled has no effect, or none on this job and run. `id` and `run`
 * are 0 if the event is not about a job. */
static inline void report_ignored(const struct core *core, enum ignore_reason why, uint64_t id,
                                  uint32_t run)
{
    if (core->options.ignored && !core->failed)
        call_ignored_hook(core, why, id, run);
}

/* ---- out.c: actions and batches ---- */

/* Returns the open batch. Never NULL: when out of memory, the core fails and returns a scratch
 * batch. */
struct batch *core_batch(struct core *core);
/* Adds an operation to the open batch. Never NULL: when out of memory, the core fails and returns a
 * dummy. */
struct op *core_op(struct core *core, enum op_type type);
/* Adds an OP_END that nobody waits for, so it may wait for the next commit. */
struct op *core_op_delayed_end(struct core *core);
/* Sets the time at which delayed ends get a commit of their own, counted from now. */
void core_start_end_delay(struct core *core);
/* Makes the open batch urgent if it has delayed ends, because somebody may now wait for them. */
void core_hurry_ends(struct core *core);
/* Adds an action that is sent when batch `after` is durable; at once if `after` is 0 or durable
 * already. Fill the action in before the next call, which may move it. */
struct action *core_emit_after(struct core *core, uint64_t after, enum action_type type,
                               route_t route, uint64_t request);
static inline struct action *core_emit(struct core *core, enum action_type type, route_t route,
                                       uint64_t request)
{
    return core_emit_after(core, 0, type, route, request);
}
struct job_ref {
    uint64_t id;
    uint32_t run;
};
/* Adds an ID and run to ACT_ABANDON or ACT_STOP_JOBS. Uses as few messages as possible, since a
 * peer's connection accepts a limited number at once. */
void core_emit_ref(struct core *core, uint64_t after, enum action_type type, route_t route,
                   const struct job_ref *ref);
/* Returns zeroed memory that is valid as long as an action emitted with the same `after`. NULL: the
 * core has failed. */
void *core_memory(struct core *core, uint64_t after, size_t size);
/* Copies bytes into memory from core_memory(). */
struct slice core_copy(struct core *core, uint64_t after, struct slice bytes);
/* Copies bytes into the open batch, for its operations. */
struct slice core_keep(struct core *core, struct slice bytes);
/* Like slice_copy(); when out of memory, the core fails. */
struct slice core_own(struct core *core, struct slice text);
/* Adds the approximate number of rows that a client's question in the open batch needs. */
void core_add_read_cost(struct core *core, uint64_t read_cost);
/* Seals the open batch and hands it to the store, if it is due and the store has fewer than
 * IN_FLIGHT_MAX batches. */
void core_seal(struct core *core);
/* Returns the monotonic time from which core_seal() seals the open batch; UINT64_MAX if something
 * else has to happen first. */
uint64_t core_seal_ms(const struct core *core);
/* Whether core_seal() would seal the open batch now. */
bool core_sealable(const struct core *core);
/* Marks the core as failed, which stops the broker. The caller may finish the step with what it
 * has, since none of the step's actions are sent. `text` must be static. */
void core_fail(struct core *core, const char *text);
/* Calls core_fail() unless an invariant holds. `what` is a string literal that says what is wrong.
 * No input from peers, the disk or the clocks may be able to make `holds` false. */
#define CORE_CHECK(core, holds, what) ((holds) ? (void)0 : core_fail(core, BUG_TEXT(what)))
/* After a failure, replaces all actions but the first `kept` with ACT_FATAL, since they may be
 * incomplete. Later calls do nothing. */
void core_tell_failure(struct core *core, uint32_t kept);
/* Allocates `count` job IDs, which are ID_STEP apart, and returns the first. */
uint64_t core_draw_ids(struct core *core, uint32_t count);
/* Publishes an event about a job. Returns the action, or NULL if nobody watches the topic. */
struct action *publish_job(struct core *core, enum topic topic, uint64_t after,
                           const struct job_head *head, struct slice worker, struct slice code);
/* Publishes an event about a worker, whether or not somebody is watching, because it is also
 * logged. */
struct action *publish_worker(struct core *core, enum topic topic, uint64_t after,
                              struct slice name);

/* Whether the operation reads the figures of queues or kinds, which come last in a batch. */
static inline bool op_reads_figures(const struct op *op)
{
    return op->type == OP_QUEUES || op->type == OP_LANES;
}

/* A request of a client, or of the core itself, that waits for the store to read its data. */
struct request {
    uint8_t type;     /* enum event_type */
    bool changed;     /* the change has been made; what is read now is the answer */
    bool reread;      /* the jobs changed while they were being read */
    uint8_t action;   /* PARKED: enum parked_action */
    bool more;        /* for PARKED by filter: there is more after this slice */
    bool metrics;     /* QUEUES and KINDS: with totals and histograms */
    bool whole;       /* the sender's key is for all queues; otherwise use request_may_access() */
    uint64_t after;   /* for LOG: number of bytes that are already known */
    uint32_t attempt; /* for LOG: the number of the attempt; 0: the newest */
    route_t route;
    uint64_t request;
    uint32_t hold_ms;
    struct not_resident *not_resident; /* set if the jobs are read for a worker's message */
    uint32_t schedule;                 /* set if the runs of this schedule are read */
    struct slice effects; /* enum order_effect of each job, while an order is carried out */
    uint32_t preview;     /* as in GET */
    uint64_t counted, count_max, count_until_ms; /* for a LIST that counts; KINDS has count_max */
    struct slice kind;                           /* for KINDS: only this one; empty: all */
    struct slice step;                           /* for GET: the step whose value is wanted whole */
    bool unless_running; /* for CANCEL: jobs that a worker may have are left alone */
    struct list asked;   /* for STATS: in core->stats_asked until it is answered */
};
/* Allocates the request for an event in the open batch. Returns NULL if the core has failed. */
struct request *request_new(struct core *core, const struct event *event);
/* Returns the error with which the store refuses new data, as of the last commit; 0 if it has
 * room. */
int store_refusal(struct core *core);

/* ---- change.c: every change of a job that is written ---- */

struct run_end { /* how a run ended, as far as it is known */
    struct slice code, message, log, signal, result;
    uint64_t log_bytes;
    struct slice worker; /* the reporting worker, if no session has the job any more */
    uint64_t started_ms; /* Unix ms, according to the worker; 0: unknown */
    int16_t exit_status;
    uint64_t delay_ms;
    bool has_delay;
    uint8_t hold; /* enum hold_scope */
    bool ran;     /* the run started; it was not returned unstarted */
    bool discard; /* the handler asks for what discard_failed does */
    bool handled; /* it gets no on_failure job, and its checkpoint forgives no failure */
    bool requeue; /* the job waits in its queue instead of snoozing */
    bool failed;  /* a snooze because of an error, which is a failure that uses no attempt */
};

/* Ends the job in the state that `event` leads to. `end` may be NULL; its slices must be valid as
 * long as the batch, or be copied with `copy`. The job stays in memory until that is stored. */
void change_end(struct core *core, struct job *job, enum job_event event,
                const struct run_end *end);
/* Removes the job from its place, for good or until the change is stored. Returns true if it was
 * running at a worker. */
bool job_leave(struct core *core, struct job *job);
/* Deletes a parked job. */
void change_delete(struct core *core, struct job *job);
/* A run failed, timed out or gave up: the job is retried or parked. */
void change_fail(struct core *core, struct job *job, const struct run_end *end,
                 enum attempt_outcome outcome, bool park);
void change_snooze(struct core *core, struct job *job, const struct run_end *end);
/* Makes the job ready again, without counting a failure. `end` is recorded as an attempt; pass NULL
 * if the run never started. */
void change_release(struct core *core, struct job *job, const struct run_end *end);
/* Releases a job that its worker's host could not start, and counts that in the job's flags. */
void change_give_back(struct core *core, struct job *job, const struct run_end *end);
/* Only a job that was lost alone is known to be the cause, and can be parked for it. */
enum loss { LOSS_UNCOUNTED, LOSS_SHARED, LOSS_ALONE };
/* Makes a job ready again after its worker was lost, or parks it after too many losses. */
void change_lapse(struct core *core, struct job *job, enum loss loss);
/* Makes a scheduled job ready. */
void change_due(struct core *core, struct job *job);
/* These two run a job at a person's request. A parked job starts afresh, one that waits for its
 * next attempt keeps its failures, and neither expires any more. `action` may delete the job's
 * checkpoint and steps. */
void change_revive(struct core *core, struct job *job, enum parked_action action);
void change_run_now(struct core *core, struct job *job, enum parked_action action);
/* Ends a waiting job for which is_overdue() holds: the job expires, is parked because of its
 * total_timeout, or is cancelled because it is unwanted. */
void change_overdue(struct core *core, struct job *job);
/* Makes the last failure of a job that waits for a retry final. The arguments are its error. */
void change_forgo_retry(struct core *core, struct job *job, struct slice code,
                        struct slice message);
/* Clears JOB_SPENT, because a session's HELLO lists the job's last run. */
void change_adopt(struct core *core, struct job *job);
/* Resets the failures and losses of a job whose run has made progress in its steps. This does not
 * wait for the next failure, because the job may sleep for long and would be listed as failed
 * meanwhile. */
void change_forgive(struct core *core, struct job *job);
/* Takes back the loss of the job's last run, because a worker turns out to have had that run. */
void change_not_lost(struct job *job);
/* Adds the job's start to the open batch: a new run number if the job is spent, and whatever
 * job_begins() stands for. If the job has a group, the store may refuse the start. */
void change_regrant(struct core *core, struct job *job);
/* Puts a job back in its group's line. The job has used up a start of the group's rate, and has to
 * wait for another one. */
void change_requeue(struct core *core, struct job *job);
/* Completes a running job by filling in one row of an OP_END that has many. `more` is what the
 * worker reported besides the result, and is kept with the attempt; it may be NULL. */
void change_complete_row(struct core *core, struct job *job, struct end_row *row,
                         struct slice result, const struct run_end *more);
/* Cancels a job that has not ended, and tells the worker that runs it. */
void cancel_job(struct core *core, struct job *job);

/* ---- due.c ---- */
/* Puts a stored scheduled job into the heap of due jobs, or drops it from memory if it is due too
 * late. */
void due_place(struct core *core, struct job *job);
void due_leave(struct core *core, struct job *job);
/* Ends a scheduled job's delay now. Limits, groups and batches still apply. */
void due_early(struct core *core, struct job *job);
void due_tick(struct core *core);
uint64_t due_deadline(const struct core *core);
bool due_less(const struct heap_node *a, const struct heap_node *b);

/* ---- due.c: overdue jobs ---- */
void overdue_tick(struct core *core);
/* Cancels a job with one of the flags of JOB_UNWANTED, which gives the reason. */
void cancel_unwanted_job(struct core *core, struct job *job);
uint64_t overdue_deadline(const struct core *core);

/* ---- runclock.c: ends runs that exceed their limits ---- */
void run_clock_add(struct core *core, struct job *job);
/* Moves the run to the slot of overdue_ms(), or to the next slot if that time has passed. */
void run_clock_schedule(struct core *core, struct job *job);
void run_clock_extend(struct core *core, struct job *job, uint64_t ms);
/* Returns how long a run of the job may take if it starts now. */
uint32_t run_limit_ms(const struct core *core, const struct job *job);
/* Returns when the broker ends the job's run itself, by the serving clock. */
uint64_t overdue_ms(const struct job *job);

/* ---- dispatch.c ---- */
void dispatch(struct core *core);
/* Marks the job as running, and assigns it to the session. */
void grant(struct core *core, struct job *job, struct session *s);
/* Frees the job's slot at its session, and moves the job from OUT or STOPPING to PLACE_NONE. */
void ungrant(struct core *core, struct job *job);
/* Makes the job occupy a slot of the session, without changing the job's state. */
void take_slot(struct core *core, struct job *job, struct session *s);
/* Moves a cancelled job from OUT to STOPPING, where it keeps its slot. */
void grant_stopping(struct core *core, struct job *job);
/* Sends the jobs that waited for this batch. */
void send_unsent_jobs(struct core *core, struct batch *batch);

/* ---- idle.c ---- */
void idle_tick(struct core *core);

/* ---- breakers.c ---- */
struct breaker *breaker_find(const struct session *s, enum breaker_type type, struct slice kind);
bool breaker_is_open(const struct session *s, enum breaker_type type, struct slice kind);
/* Whether the session gets only trial jobs of the kind, for whatever reason. */
bool breakers_any_open(const struct session *s, struct slice kind);
/* Records the error in the breaker, which is created if needed. NULL: the core has failed. */
struct breaker *breaker_on_failure(struct core *core, struct session *s, enum breaker_type type,
                                   struct slice kind, const struct run_end *end);
/* Remembers a failed job. Returns false if it is one of the last few. */
bool breaker_add_job(struct breaker *b, uint64_t id);
bool breaker_has_failed_job(const struct breaker *b, uint64_t id);
/* Moves the breaker to an open state, and publishes worker.failing unless that is only a trial. */
void breaker_open(struct core *core, const struct session *s, struct breaker *b,
                  enum breaker_state state);
/* Closes the breaker silently, and keeps what it has counted. */
void breaker_close(struct core *core, const struct session *s, struct breaker *b);
/* Frees the breaker, and publishes worker.recovered if it had published worker.failing. */
void breaker_remove(struct core *core, struct session *s, struct breaker *b);
/* Frees all of the session's breakers silently. */
void breakers_clear(struct core *core, struct session *s);
/* The session begins (1) or ceases (-1) to serve the lane. */
void breakers_count_in_lane(const struct session *s, struct lane *lane, int change);

/* ---- set_aside.c: kinds that a session fails while others complete them ---- */
/* Call these two before the job changes. */
void set_aside_on_failure(struct core *core, const struct job *job, const struct run_end *end,
                          bool park);
void set_aside_on_completion(struct core *core, const struct job *job);
/* Whether a session with failed runs may get the first job of the band. */
bool set_aside_allow_job(const struct core *core, const struct session *s, const struct band *band,
                         bool prefetch);
/* Records the job as a trial, if the session gets only trials of its kind. */
void set_aside_begin_trial(struct core *core, struct session *s, const struct job *job);
/* Ends all of the session's trials, and whatever it is set aside for, at a person's request. */
void set_aside_resume(struct core *core, struct session *s);
/* Returns the breaker of a kind for which the session is set aside, or NULL. */
const struct breaker *set_aside_any(const struct session *s);
/* Call this about once a second. */
void set_aside_tick(struct core *core);

/* ---- start_failures.c: kinds that a session's host fails to start ---- */
/* Records that the session could not start the job. Call this after the job has changed. */
void start_failures_add(struct core *core, struct session *s, const struct job *job,
                        const struct run_end *end);
/* Clears the session's failures for the job's kind, because the job did start there. */
void start_failures_on_success(struct core *core, struct session *s, const struct job *job);
/* Whether a session with start failures may get the first job of the band. */
bool start_failures_allow_job(const struct core *core, const struct session *s,
                              const struct band *band, bool prefetch);
/* Records the job as a trial, if the session gets only trials of its kind. */
void start_failures_begin_trial(struct core *core, struct session *s, const struct job *job);
/* Allows the next trial at once, because this job was never sent and has shown nothing. */
void start_failures_end_trial_pause(struct core *core, struct session *s, const struct job *job);
void start_failures_tick(struct core *core);
uint64_t start_failures_deadline(const struct core *core);

/* ---- jobs.c ---- */
/* Moves the run's latest progress into the open batch; the job no longer has any. */
struct progress progress_take(struct core *core, struct job *job);

/* ---- sessions.c ---- */
/* Sends ABANDON to the worker, when batch `after` is stored. */
void tell_abandon(struct core *core, const struct session *s, uint64_t id, uint32_t run,
                  uint64_t after);
/* Sends CANCEL to the worker that runs the job, when the job's end is stored. */
void tell_stop(struct core *core, struct job *job);

#endif
