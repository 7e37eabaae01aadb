/* model.h: the model, a judge that stands between the core and the store. It tracks what was
 * committed, sent, reported and acknowledged for every job. So it finds a bug at once, which the
 * oracle would see only if a crash followed. The first violation ends the process. */
#ifndef TESTS_CORE_MODEL_H
#define TESTS_CORE_MODEL_H

#include "broker/core/core.h"
#include "broker/model/group.h"
#include "proto/base/list.h"
#include "proto/base/map.h"
#include "tests/sim/model/model_limits.h"

#define MODEL_LANES   64
#define MODEL_PEERS   512 /* processes in a run */
#define MODEL_BATCHES 8   /* the most batches on their way to the store */
#define MODEL_KEYS    12  /* idempotency keys that jobs share: key0, key1, ... */

struct known_outcome {
    uint8_t state;
    uint64_t value, code; /* their hashes; 0: none */
};

/* As struct step. All zeros: the job has no such step. */
struct known_step {
    uint32_t number, first_run, last_run, tries;
    uint8_t type;
    unsigned signals; /* a bit for each of step_names */
    uint64_t deadline_ms;
    uint64_t signalled_ms; /* Unix ms; 0: no signal has closed it */
    struct known_outcome outcome;
};

static inline bool model_step_is_open(const struct known_step *s)
{
    return s->outcome.state == STEP_OPEN;
}

/* The step for which a job has last waited. */
struct known_wait {
    uint32_t run; /* the run that waits; 0: none has waited */
    struct known_step *step;
    bool snoozes; /* the job's last change is that run's snooze */
};

struct known_job {
    uint64_t id;
    char args[32]; /* the start of the args: a label that names the submitter */
    uint64_t args_hash;
    /* ---- as committed ---- */
    uint64_t seq;
    uint32_t lane, run;
    uint32_t flags;
    uint8_t priority, state;
    uint32_t failures, given_back; /* given_back: times in a row that a host could not start it */
    uint32_t uncounted;            /* failures that have used no attempt; not in `failures` */
    uint32_t committed_checkpoint; /* the newest, as model_checkpoint_value() */
    bool ended;
    /* ---- as sealed for the store; a crash may still undo it ---- */
    bool sealed_end;
    uint32_t sealed_run;
    /* ---- as sent to workers, and reported by them ---- */
    uint32_t granted_run, reported_run;
    uint64_t granted_to;
    uint32_t checkpoint; /* the newest that was acknowledged */
    bool advanced;       /* the job has written a checkpoint since its last failure or loss */
    /* For a run of a schedule, the schedule's number; otherwise 0. */
    uint32_t schedule;
    uint64_t nominal_ms;
    uint32_t counts_for; /* the schedule whose overlap rule counts this job, or 0 */
    /* limits, groups and unique keys: model_flow.c and model_starts.c */
    struct list link;               /* in `alive` */
    int queue, kind, group, unique; /* numbers of their names, or NO_NAME */
    bool ordered, skip_parked, blocked;
    bool owns;         /* the job is ordered and has its group's turn until it ends */
    bool start_stored; /* its unique key no longer absorbs a submit that needs a run */
    bool hurried;      /* somebody has asked to run it now */
    bool owed;         /* a submit was merged into it since its last start */
    bool lease_over;   /* the granted run has lost its lease */
    uint32_t attempts, max_attempts;
    uint64_t created_ms, expires_ms, not_before_ms; /* Unix ms */
    uint64_t changed_ms; /* when the batch that last changed the job was opened */
    uint64_t timeout_ms; /* when the granted run's time is up */
    bool total_timeout;  /* the job has one, so a jump of the wall clock can end its run */
    uint64_t total_timeout_ms, begun_ms;
    uint64_t overdue_ms; /* since when the job has waited past its expiry or total_timeout, or 0 */
    struct {             /* the hold that a run has asked for */
        uint32_t run;
        uint8_t scope;
        uint64_t asked_ms, ms;
    } hold;
    /* model_retries.c */
    struct known_retry {
        bool failed;              /* its last run has failed, and is to be retried */
        bool has_checkpoint;      /* the store has certainly accepted one */
        bool may_have_checkpoint; /* a run has reported one */
        bool seen_idle;           /* the broker was idle, and it waited, since its last change */
        bool had_steps;           /* at its last change; a signal may add one later */
        bool may_be_overtaken;    /* a newer job with its unique key has been due */
        bool overtaken;           /* such a job has started */
        bool may_be_superseded, must_be_superseded;
    } retry;
    bool manual;                     /* a run that was triggered or backfilled */
    uint64_t alone_at, cancelled_at; /* when a run was fired to be alone, and cancelled, or 0 */
    /* model_failures.c */
    int handler;   /* the number of the failure handler's kind, or NO_NAME */
    bool discards; /* on its last failure, the job is discarded instead of parked */
    bool handled;  /* its failure handler is stored, so its failure must follow in the batch */
    bool handles_cancel;
    uint64_t handler_id,
        cancel_handler; /* the IDs of its last handler, and of that for its cancel */
    bool own_group;     /* it is a handler, in a group of which the model knows nothing else */
    /* model_lifetime.c */
    uint64_t retain_for_ms, lapse_ms; /* lapse_ms is set when it ends */
    /* model_history.c */
    uint64_t ended_in_check;  /* the first check after its end */
    uint64_t stored_in_check; /* the last one that has found it */
    bool in_history;
    /* model_steps.c and model_step_rows.c */
    struct known_step steps[STEP_NAMES];
    uint32_t step_count;
    bool steps_changed; /* in this transaction */
    bool reset_due;     /* it has begun a call, and still has its failures */
    struct known_wait wait;
    /* batches of jobs: model_batches.c */
    int batch;      /* or NO_NAME */
    uint64_t after; /* a set of batches */
    uint8_t run_if;
    bool keep_result;
    bool awaits, in_line,
        /* awaits: the job still waits for its batches. in_line: it is also due, and blocked.
         * unwanted: it is about to be cancelled. */
        unwanted;
    bool might_go;              /* its condition has held in this transaction */
    bool seen_running;          /* it is stopping at a worker that has reported since the start */
    uint64_t went_at, ended_at; /* when it stopped waiting, and ended, by `moment` of the model */
};

struct known_batch {
    uint64_t age; /* the order in which batches began, from 1; 0: not begun */
    bool sealed, cancelled;
    uint64_t members, completed, lost, results, results_dropped, source, position;
    uint64_t ever_awaited; /* the set of batches that its members have ever waited for */
    struct {               /* counted anew from the jobs */
        uint64_t pending, parked, waiters, awaited;
    } alive;
};

/* The last job that has taken an idempotency key. */
struct known_key {
    const struct known_job *holder;
    uint8_t until; /* enum key_until */
};

struct known_submit {
    bool committed;
    int result;
    uint64_t first_id;
    uint32_t count;
    uint8_t outcomes[BATCH_JOBS_MAX];
    uint64_t ids[BATCH_JOBS_MAX];
};

/* The broker's two clocks. */
struct model_time {
    uint64_t now_ms, wall_ms;
};

struct engine;

struct model {
    struct idmap jobs;      /* id -> struct known_job */
    struct strmap submits;  /* session, number -> struct known_submit */
    struct idmap schedules; /* number -> struct known_schedule; model_schedules.c */
    uint64_t marks[MODEL_LANES][PRIORITY_COUNT];
    uint64_t submitted, ended, acked_results;
    /* counts of verdicts, including those that the store refused */
    uint64_t verdicts[VERDICT_COUNT];
    uint64_t started; /* runs that were fired after they had waited */
    uint64_t judged;  /* how often a ledger has changed */
    /* Set by the simulator: */
    bool clock_set;                     /* the wall clock was set at some time */
    const struct known_worker *workers; /* MODEL_WORKERS of them */
    model_runs_fn *each_run;
    /* model_events.c */
    const struct core *core;
    uint64_t now_ms, wall_ms;
    uint64_t opened_ms[MODEL_BATCHES]; /* by the batch's number */
    uint64_t batch_opened_ms;          /* of the batch being committed */
    uint8_t sessions[MODEL_PEERS][SESSION_ID_BYTES];
    struct list unanswered;
    /* model_flow.c */
    uint64_t batch, batch_wall_ms, batch_smooth_ms;
    struct list alive; /* jobs that have not ended */
    struct {
        int queue, kind;
    } lanes[MODEL_LANES];
    struct known_limits limits;
    struct known_job
        *holders[NAMES][NAMES][NAMES];     /* the job that has a unique key of a queue and kind */
    bool key_revived[NAMES][NAMES][NAMES]; /* a parked job with this key was retried */
    struct group_state groups[NAMES][GROUP_NAMES]; /* as stored, and recounted */
    uint64_t group_changed_ms[NAMES][GROUP_NAMES]; /* when one of its jobs last changed */
    uint64_t runs_unknown_ms; /* the latest time at which the core did not know which jobs run */
    uint32_t fruitless;       /* commits in a row that only looked for jobs to unblock */
    uint32_t early_handlers;  /* model_failures.c: jobs that are `handled` */
    /* model_lifetime.c */
    struct known_key keys[NAMES][MODEL_KEYS]; /* by queue */
    bool disk_may_fill;                       /* set by the simulator: finished jobs may give way */
    /* model_history.c */
    uint64_t history_jobs_max; /* set by the simulator: retain_jobs; 0: it is never reached */
    uint64_t history_check;    /* the number of the current or next check, from 1 */
    uint64_t history_jobs;     /* those that the last check has found, and that have ended since */
    /* model_steps.c */
    uint64_t step_writes;
    bool verify_due;
    /* model_batches.c */
    struct known_batch batches[JOB_BATCHES];
    uint64_t batches_begun, moment;
    int disk_full;        /* the error for new work in this transaction, or 0 */
    bool batches_may_go;  /* set by the simulator: the batches may now be deleted */
    struct list stopping; /* members that were cancelled, and may still run */
};

/* Reports a violation to the `on_violation` of model_init(). */
_Noreturn void model_fail(const char *format, ...) __attribute__((format(printf, 1, 2)));

/* `on_violation` must not return. */
void model_init(struct model *m, void (*on_violation)(const char *text), model_runs_fn *each_run);
void model_fini(struct model *m);

struct known_job *model_find_job(const struct model *m, uint64_t id);

/* ---- model_events.c, for the simulator. `peer` is the process at the end of the route. ---- */

/* Call these before the core gets an event, before each of its actions is applied, and after the
 * last action. */
void model_before_event(struct model *m, const struct core *core, const struct event *e,
                        uint64_t peer);
void model_before_action(struct model *m, const struct action *a, uint64_t peer);
void model_check_core_after_event(struct model *m, const struct event *e, bool recounts);
/* The socket has taken an ACT_JOBS. */
void model_on_jobs_sent(struct model *m, const struct action *a, uint64_t peer);
void model_apply_and_check_commit(struct model *m, struct batch *const *batches, uint32_t count,
                                  struct engine *e, struct model_time time);
void model_reset_and_verify_store(struct model *m, struct engine *e, struct model_time time);
/* Checks that nothing is left in the core or the store. Call it when all jobs have ended and all
 * timers have run out. */
void model_check_nothing_left(const struct model *m, struct engine *e);
void model_free_requests(struct model *m);

/* ---- model_starts.c ---- */

/* After each event: notes the runs whose lease is over, or holds again. */
void model_update_leases(struct model *m);
void model_on_abandon(struct model *m, const struct action *a);
/* Call the first for every ACT_JOBS, and the second only for one that the socket has accepted. */
void model_charge_rates_for_jobs(struct model *m, const struct action *a);
void model_on_jobs_started(struct model *m, const struct action *a);
/* Checks that no job waits that could go on. Call it when no batch is on its way to the store. */
void model_check_no_job_stuck(struct model *m);

/* ---- model.c ---- */

void model_on_batch_sealed(struct model *m, const struct batch *b);
void model_on_batch_committed(struct model *m, const struct batch *b);
void model_on_crash(struct model *m);
/* Checks a job that was sent in a JOBS frame to the worker process `key`. */
void model_on_job_sent(struct model *m, const struct core *core, const struct job *job,
                       uint64_t key);
/* RESULTS that name this run have reached the core. */
void model_on_result(struct model *m, uint64_t id, uint32_t run, uint64_t key);
/* The core has acknowledged the result of this run, which must therefore be stored. */
void model_on_result_acked(struct model *m, uint64_t id, uint32_t run, uint64_t key);
void model_on_checkpoint_acked(struct model *m, const struct action *a, uint64_t key);
void model_on_submit_acked(struct model *m, const uint8_t *session, const struct action *a);
/* A DONE row has reached its client. */
void model_on_done(struct model *m, const struct done_row *row);
/* Checks that what an event of the feed reports is stored. */
void model_on_feed_event(struct model *m, const struct action *a);
void model_on_job_shown(struct model *m, const struct job_view *view);

#endif
