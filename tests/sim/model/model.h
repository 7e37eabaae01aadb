/* model.h: what is known of every job between core and store: what was committed, sent, reported
 * and acknowledged. So it finds a fault at once that the oracle sees only if a crash follows. It
 * ends the process at the first. */
#ifndef TESTS_CORE_MODEL_H
#define TESTS_CORE_MODEL_H

#include "broker/core/core.h"
#include "broker/model/group.h"
#include "proto/base/list.h"
#include "proto/base/map.h"
#include "tests/sim/model/model_limits.h"

#define MODEL_LANES   64
#define MODEL_PEERS   512 /* processes in a run */
#define MODEL_BATCHES 8   /* on their way to the store */
#define JOB_BATCHES   64
#define NO_NAME       (-1)

/* The step for which a job has last waited. */
struct known_wait {
    uint32_t run; /* that waits; 0: none has */
    int step;     /* the number in its name */
    enum { STILL_OPEN, CLOSED_BY_TIME, CLOSED_BY_SIGNAL } closed;
    bool snoozes; /* the job's last change is that run's snooze */
};

struct known_job {
    uint64_t id;
    char args[32]; /* how they begin: who submitted it */
    uint64_t args_hash;
    /* as committed */
    uint64_t seq;
    uint32_t lane, run;
    uint32_t flags;
    uint8_t priority, state;
    uint32_t failures, given_back; /* given back: by hosts that could not start it, in a row */
    bool ended;
    /* as sealed, perhaps lost by a crash */
    bool sealed_end;
    uint32_t sealed_run;
    /* sent to and heard from workers */
    uint32_t granted_run, reported_run;
    uint64_t granted_to;
    uint32_t checkpoint; /* the newest that was acknowledged */
    bool advanced;       /* it has written one since it last failed or was lost */
    /* a run of a schedule: its number, else 0 */
    uint32_t schedule;
    uint64_t nominal_ms;
    uint32_t counts_for; /* the schedule that has an eye on it, else 0 */
    /* limits, groups and unique keys: model_flow.c and model_starts.c */
    struct list link;               /* in `alive` */
    int queue, kind, group, unique; /* numbers of their names, or NO_NAME */
    bool ordered, skip_parked, blocked;
    bool owns;         /* ordered, and has had its turn: the others wait for its end */
    bool start_stored; /* its unique key no longer absorbs a submit that needs a run */
    bool hurried;      /* somebody has asked to run it now */
    bool owed;         /* a submit was merged into it since its last start */
    bool lease_over;   /* of the granted run */
    uint32_t attempts;
    uint64_t created_ms, expires_ms, not_before_ms; /* Unix ms */
    uint64_t changed_ms;                            /* when the batch was opened that changed it */
    uint64_t timeout_ms;                            /* when the granted run's time is up */
    bool total_timeout; /* then its time is also up if the wall clock is set forward */
    uint64_t total_timeout_ms, begun_ms;
    uint64_t overdue_ms; /* since when it has been seen to wait beyond its time; 0: it has not */
    struct {             /* that a run has asked for */
        uint32_t run;
        uint8_t scope;
        uint64_t asked_ms, ms;
    } hold;
    /* model_failures.c */
    int handler;   /* the number of its kind, or NO_NAME */
    bool discards; /* instead of being parked */
    bool handled;  /* a handler is stored, and the failure has to follow */
    /* model_steps.c */
    bool has_steps;
    struct known_wait wait;
    /* batches of jobs: model_batches.c */
    int batch;      /* or NO_NAME */
    uint64_t after; /* a set of batches */
    uint8_t run_if;
    bool keep_result;
    bool awaits, in_line,
        unwanted;               /* it has not gone; it is due, and blocked; or to be cancelled */
    bool might_go;              /* its condition has held in this transaction */
    bool seen_running;          /* it is stopping at a worker that has reported since the start */
    uint64_t went_at, ended_at; /* the model's `moment` */
};

struct known_batch {
    uint64_t age; /* 1 for the one that began first; 0: it has not */
    bool sealed, cancelled;
    uint64_t members, completed, lost, results, results_dropped, source, position;
    uint64_t ever_awaited; /* by its members: a set of batches */
    struct {               /* counted anew from the jobs */
        uint64_t pending, parked, waiters, awaited;
    } alive;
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
    uint64_t verdicts[VERDICT_COUNT]; /* stored, and refused by the store */
    uint64_t started;                 /* runs that waited */
    uint64_t judged;                  /* changes of ledgers */
    /* set by the driver */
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
    uint64_t batch, batch_wall_ms;
    struct list alive; /* jobs that have not ended */
    struct {
        int queue, kind;
    } lanes[MODEL_LANES];
    struct known_limits limits;
    struct known_job
        *holders[NAMES][NAMES][NAMES]; /* the job that has a unique key of a queue and kind */
    struct group_state groups[NAMES][GROUP_NAMES]; /* as stored, and recounted */
    uint64_t group_changed_ms[NAMES][GROUP_NAMES]; /* when one of its jobs last changed */
    uint32_t fruitless;      /* commits in a row that only looked for jobs to unblock */
    uint32_t early_handlers; /* model_failures.c: jobs that are `handled` */
    /* model_steps.c */
    uint64_t step_writes;
    bool verify_due;
    /* model_batches.c */
    struct known_batch batches[JOB_BATCHES];
    uint64_t batches_begun, moment;
    bool disk_full;       /* in this transaction */
    bool batches_may_go;  /* set by the driver: their day is about to pass */
    struct list stopping; /* members that were cancelled, and may still run */
};

/* Tells `violated` what is broken. */
_Noreturn void model_broken(const char *format, ...) __attribute__((format(printf, 1, 2)));

/* `violated` must not return. */
void model_init(struct model *m, void (*violated)(const char *text), model_runs_fn *each_run);
void model_fini(struct model *m);

struct known_job *model_job(const struct model *m, uint64_t id);

/* ---- model_events.c, for the driver. `peer` is the process at the other end of the route. ---- */

/* Before the core gets an event, before each action is carried out, and after all of them. */
void model_event(struct model *m, const struct core *core, const struct event *e, uint64_t peer);
void model_action(struct model *m, const struct action *a, uint64_t peer);
void model_after_event(struct model *m, const struct event *e, bool recounts);
/* The socket has taken an ACT_JOBS. */
void model_jobs_sent(struct model *m, const struct action *a, uint64_t peer);
void model_transaction(struct model *m, struct batch *const *batches, uint32_t count,
                       struct engine *e, struct model_time time);
void model_restarted(struct model *m, struct engine *e, struct model_time time);
/* When all jobs have ended and all times have passed. */
void model_left_nothing(const struct model *m, struct engine *e);
void model_forget_requests(struct model *m);

/* ---- model_starts.c ---- */

/* After each event: notes the runs whose lease is over, or holds again. */
void model_leases(struct model *m);
void model_abandoned(struct model *m, const struct action *a);
/* For every ACT_JOBS, and for one that is on its way to the worker. */
void model_offered(struct model *m, const struct action *a);
void model_started(struct model *m, const struct action *a);
/* Nothing is on its way to the store. */
void model_idle(struct model *m);

/* ---- model.c ---- */

void model_sealed(struct model *m, const struct batch *b);
void model_committed(struct model *m, const struct batch *b);
void model_crashed(struct model *m);
/* A JOBS frame was taken by the connection of the session `key`. */
void model_granted(struct model *m, const struct core *core, const struct job *job, uint64_t key);
/* RESULTS that name this run have reached the core. */
void model_reported(struct model *m, uint64_t id, uint32_t run, uint64_t key);
/* They were acknowledged. */
void model_results_acked(struct model *m, uint64_t id, uint32_t run, uint64_t key);
void model_checkpoint_acked(struct model *m, const struct action *a, uint64_t key);
void model_submit_acked(struct model *m, const uint8_t *session, const struct action *a);
/* A DONE row has reached its client. */
void model_told(struct model *m, const struct done_row *row);
/* An event of the feed. */
void model_published(struct model *m, const struct action *a);
void model_viewed(struct model *m, const struct job_view *view);

#endif
