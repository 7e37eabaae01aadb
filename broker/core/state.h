/* state.h: the core's state, for the files in this folder. */
#ifndef BROKER_CORE_STATE_H
#define BROKER_CORE_STATE_H

#include "broker/core/clients/clients.h"
#include "broker/core/jobs/may_start.h"
#include "broker/core/jobs/meter.h"
#include "broker/core/schedules/schedules.h"
#include "proto/base/err.h"

#define CLOCK_SLOTS    4096 /* seconds in the wheel */
#define DUE_RESIDENT   10000
#define IN_FLIGHT_MAX  2 /* batches at the store; new operations are collected for the next one */
#define COMMIT_SAMPLES 1024
#define STOP_REFS_MAX  1000 /* jobs in one CANCEL to a worker */
/* If nobody waits for a change, it is committed with something else, or after this time. */
#define LAZY_MS 100

#define ACTIONS_FIRST 64
/* Actions that wait for a batch. */
struct held_actions {
    struct action *items;
    uint32_t count, cap;
};

/* What health.c records about the core's own work; 0: never. */
struct health_notes {
    uint64_t granted;        /* jobs granted at the last check */
    uint64_t stuck_since_ms; /* serving clock: since when nothing is handed out, wrongly */
    uint64_t answered_ms;    /* serving clock: when the store last got work or answered */
    uint64_t slow_ms;        /* duration of the last slow commit, */
    uint64_t slow_at_ms;     /* and when it ended */
    uint64_t refused_ms;     /* when the store last had no room for submits */
    int64_t clock_offset;    /* Unix minus monotonic time, in the last step */
    int64_t jump_ms;         /* the last large change of that, */
    uint64_t jumped_ms;      /* and when it was seen */
};

struct core {
    struct core_options options;
    struct rng rng;
    bool booted, failed;
    uint64_t epoch;

    /* time */
    uint64_t now_ms;  /* monotonic, of this step */
    uint64_t wall_ms; /* Unix, of this step */
    /* time during which the broker was not serving; it does not count when peers are judged */
    uint64_t skipped_ms;
    uint64_t asked_ms; /* the deadline that the last step requested */
    /* Unix minus monotonic time at the start, plus the time slept since: the clock for delays,
     * which changes of the wall clock do not affect */
    int64_t smooth_offset;
    uint64_t sampled_ms; /* last time that slow changes were checked */

    /* the output of the step */
    struct held_actions actions;
    struct batch *scratch; /* valid until the next step */
    struct {               /* the event being handled, for options.ignored */
        enum event_type event;
        route_t route;
    } handling;

    /* batches */
    uint64_t id_counter; /* the last one drawn */
    struct batch *open;  /* being filled */
    bool open_urgent;    /* somebody waits for it */
    bool open_asks;      /* it contains questions about the figures of queues */
    uint64_t open_since_ms;
    struct batch *spare;  /* free, to be reused */
    struct batch *stored; /* the one that is STORED in this step; reset when the next one begins */
    struct batch *in_flight[IN_FLIGHT_MAX];
    uint32_t in_flight_count;
    uint64_t batch_last;   /* number of the open batch, or of the last sealed one */
    uint64_t batch_stored; /* the last durable one */
    uint64_t uncommitted;  /* bytes of submits on their way */
    int store_refuses;     /* see store_refusal() */
    uint64_t read_cost;    /* about how many rows and lanes clients' questions need */
    bool dispatch_wanted;

    /* jobs */
    struct idmap jobs; /* by id */
    struct job_pool pool;
    struct job_spec *default_spec;
    uint64_t window_bytes; /* of waiting jobs */
    uint32_t bands_active; /* bands with jobs in memory */
    uint32_t bands_ready;  /* bands whose first job may be handed out if a worker is free */
    struct list doubt;
    uint64_t doubt_count;
    uint64_t grace_until; /* serving clock; 0: over */
    uint32_t awaited;     /* stored sessions that have been silent since the start */
    bool restored;        /* the store has a row for workers that a backup did not know */
    bool may_have_run;    /* jobs in doubt may have run at workers that have not reported them */
    struct list clock[CLOCK_SLOTS];
    uint64_t clock_second;             /* the last second that was checked */
    struct heap due, due_at;           /* by due_ms; due_at: JOB_AT */
    uint64_t due_edge_ms, due_edge_id; /* scheduled rows up to this one are in memory */
    bool due_complete, due_loading;

    /* queues */
    struct strmap queues;        /* name -> queue */
    struct strmap lanes_by_name; /* queue NUL kind -> lane */
    struct lane **lanes;         /* by number; entry 0 is not used */
    uint32_t lane_count, lane_cap;
    uint64_t lane_serial; /* of the lane made last */
    uint32_t lane_hint;   /* all lower numbers are in use; 0 is none */
    uint32_t idle_from;   /* lane where idle.c continues */
    uint64_t idle_due_ms;
    struct list touched; /* bands whose mark has to be checked */

    /* peers */
    struct strmap sessions_by_id;
    struct idmap sessions_by_route;
    struct list sessions;   /* alive, suspect or draining, by `heard` */
    struct list lapsed;     /* by when they lapsed, or were loaded at the start */
    struct list hungry;     /* may be given jobs */
    struct list granting;   /* got some in this dispatch */
    uint64_t offered;       /* free credit of the hungry sessions */
    uint64_t free_credit;   /* the same at the end of the last turn */
    uint64_t faults_due_ms; /* serving clock: when a session may be tried again; 0: none */
    uint32_t out;
    uint64_t granted_window; /* jobs granted in this and the previous tenth of a second */
    uint64_t granted_before, granted_since_ms;
    struct strmap clients_by_id;
    struct idmap clients_by_route;
    struct list clients;
    struct submit_entry *spare_entries;
    uint32_t client_count, session_count;
    uint32_t held_ids;     /* room for jobs listed in HELLOs, for all sessions */
    uint64_t not_resident; /* jobs that the store is asked about because workers mentioned them */

    struct idmap waiters; /* by job id */
    struct list waiting;  /* waiting WAITs, by deadline */

    uint32_t waited_ids;  /* total number of IDs in them */
    uint64_t waiters_due; /* no WAIT times out before this */

    struct list log_questions; /* forwarded to workers for clients */
    uint32_t log_question_count;
    uint64_t log_number; /* of the last one */

    struct schedule_set schedules;
    struct all_defaults {
        struct strmap of_kinds, of_queues; /* name -> struct defaults */
        uint64_t batch;                    /* the last one that changed them */
    } defaults;

    /* rates and latencies */
    struct list meters;
    uint32_t meter_count; /* of them with histograms of their own */
    uint32_t meter_slot;  /* the current histograms */
    uint32_t meter_second;
    uint64_t meter_turn, meter_due_ms;
    struct latencies shared_latencies; /* for all queues above METER_QUEUES */
    struct meter nobodys_meter;        /* used when out of memory */
    struct spans nobodys_spans;
    struct meter_memo memos[LATENCY_COUNT];
    uint32_t oldest_from; /* lane where the next search for the oldest job begins */

    uint32_t watched; /* bits of enum topic */
    struct core_stats stats;
    struct list stats_asked; /* struct request: STATS that wait for the store */
    struct health_notes health;
    uint32_t commit_us[COMMIT_SAMPLES];
    uint32_t commit_count;
};

/* The clock for judging peers. */
static inline uint64_t core_serving_ms(const struct core *core)
{
    return core->now_ms - core->skipped_ms;
}

/* The clock for delays. */
static inline uint64_t core_smooth_ms(const struct core *core)
{
    return (uint64_t)((int64_t)core->now_ms + core->smooth_offset);
}

/* ---- why.c ---- */
/* Sets the event being handled. For an answer of the store, that is the event that asked. */
static inline void work_for(struct core *core, enum event_type event, route_t route)
{
    core->handling.event = event;
    core->handling.route = route;
}
void tell_ignored(const struct core *core, enum why why, uint64_t id, uint32_t run);
/* Reports that the event being handled has no effect, or none on this job and run. Both are 0 if it
 * is not about a job. */
static inline void ignore(const struct core *core, enum why why, uint64_t id, uint32_t run)
{
    if (core->options.ignored)
        tell_ignored(core, why, id, run);
}

/* ---- out.c: actions and batches ---- */

/* The open batch. Never NULL: when out of memory, the core fails and returns a scratch batch. */
struct batch *core_batch(struct core *core);
/* Adds an operation to the open batch. Never NULL, as above. */
struct op *core_op(struct core *core, enum op_type type);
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
/* Adds the approximate number of rows that a client's question in the open batch needs. */
void core_add_read_cost(struct core *core, uint64_t read_cost);
/* Seals the open batch and hands it to the store, unless there are enough already. */
void core_seal(struct core *core);
/* Whether core_seal would do something. */
bool core_sealable(const struct core *core);
void core_fail(struct core *core, const char *text);
/* Draws `count` consecutive IDs and returns the first. */
uint64_t core_draw_ids(struct core *core, uint32_t count);
static inline bool core_watches(const struct core *core, enum topic topic)
{
    return (core->watched >> topic) & 1u;
}
/* Publishes an event about a job. NULL: nobody is watching. */
struct action *publish_job(struct core *core, enum topic topic, uint64_t after,
                           const struct job_head *head, struct slice worker, struct slice code);
/* Publishes an event about a worker, whether or not somebody is watching, because it is also
 * logged. */
struct action *publish_worker(struct core *core, enum topic topic, uint64_t after,
                              struct slice name);

/* ---- meter.c: activity of a queue, for people ---- */
static inline struct meter *meter_of(struct core *core, struct queue *queue)
{
    struct meter *m = queue->meter ? queue->meter : meter_open(core, queue);
    m->used = true;
    return m;
}

static inline void meter_count(struct core *core, struct queue *queue, enum rate rate,
                               uint64_t count)
{
    meter_of(core, queue)->counts[rate] += count;
}

static inline void meter_latency(struct core *core, struct queue *queue, enum latency latency,
                                 uint64_t us)
{
    struct meter_memo *memo = &core->memos[latency];
    if (memo->queue != queue || memo->us != us)
        meter_look(core, queue, latency, us);
    ++*memo->count;
    ++*memo->total;
    *memo->sum_us += us;
}

/* Time from a Unix time until now; 0 if the clock was set back meanwhile. */
static inline uint64_t core_us_since(const struct core *core, uint64_t wall_ms)
{
    return core->wall_ms > wall_ms ? (core->wall_ms - wall_ms) * 1000 : 0;
}

/* ---- change.c: every change of a job that is written ---- */

struct run_end { /* how a run ended, as far as it is known */
    struct slice code, message, log, signal, result;
    uint64_t log_bytes;
    struct slice worker; /* who reports it, if no session has the job any more */
    uint64_t started_ms; /* Unix ms, according to the worker; 0: unknown */
    int16_t exit_status;
    uint64_t delay_ms;
    bool has_delay;
    bool ran; /* for some time; it was not returned before it started */
};

/* Ends the job in the state that `event` leads to. `end` may be NULL; its slices must be valid as
 * long as the batch, or be copied with `copy`. The job stays in memory until that is stored. */
void change_end(struct core *core, struct job *job, enum job_event event,
                const struct run_end *end);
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
void change_lapse(struct core *core, struct job *job, bool counted);
void change_due(struct core *core, struct job *job);
/* A person wants it to run: a parked job starts afresh, one that waits for its next attempt keeps
 * its failures, and neither expires any more. `from_start`: deletes its checkpoint. */
void change_revive(struct core *core, struct job *job, bool from_start);
void change_run_now(struct core *core, struct job *job, bool from_start);
/* It is waiting, and its time is up: it expires, or is parked because of its total_timeout. */
void change_overdue(struct core *core, struct job *job);
void change_adopt(struct core *core, struct job *job); /* no longer spent: a session lists it */
/* A worker has or had its last run, which therefore does not count as a loss. */
void change_not_lost(struct job *job);
void change_regrant(struct core *core, struct job *job); /* a new run number for a spent job */
/* For many plain completions at once: fills in the row (the jobs must be OUT). `more` is what the
 * worker reported besides the result, and is kept with the attempt; NULL: nothing. */
void change_complete_row(struct core *core, struct job *job, struct end_row *row,
                         struct slice result, const struct run_end *more);

/* ---- reports.c: reports of running jobs ---- */
/* Moves the run's latest progress into the open batch; the job no longer has any. */
struct progress progress_take(struct core *core, struct job *job);
/* Returns the session that uses the route. NULL: it has to send HELLO, and is told so. */
struct session *reporter(struct core *core, const struct event *event);

/* ---- due.c ---- */
void due_place(struct core *core, struct job *job); /* a stored scheduled job */
void due_leave(struct core *core, struct job *job);
void due_tick(struct core *core);
uint64_t due_deadline(const struct core *core);
bool due_less(const struct heap_node *a, const struct heap_node *b);

/* ---- runclock.c: ends runs that exceed their limits ---- */
void run_clock_add(struct core *core, struct job *job);
void run_clock_tick(struct core *core);
/* How long the run may take if it starts now. */
uint32_t run_limit_ms(const struct core *core, const struct job *job);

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

/* ---- doubt.c: after a restart ---- */
void doubt_tick(struct core *core); /* ends the grace when it is over, with some jobs per step */
void doubt_heard(struct core *core, struct session *s);

struct request;
/* ---- rights.c: the queues that a peer's key includes ---- */
/* A session stays with its first key; returns false for a HELLO with another one. */
bool owner_takes(uint64_t *owner, const struct access **access, const struct event *hello);
bool access_reaches(const struct core *core, const struct access *access, const struct job *job);
bool request_reaches(const struct core *core, const struct request *r, struct slice queue);
/* Replaces jobs that the sender's key does not include by "gone". */
void views_hide(const struct core *core, const struct request *r, struct job_view *views,
                uint32_t count);
/* Copies the rights into the open batch, because the keys file may be reloaded while the store
 * works. NULL: all queues. */
const struct access *access_for_store(struct core *core, const struct access *access);

/* ---- requests.c: requests of people ---- */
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
/* Makes the store read the jobs for the answer; `ids` are copied. */
void request_read(struct core *core, struct request *request, const uint64_t *ids, uint32_t count);
/* Reads the jobs for the same question again, after pending changes. `changed`: what is read then
 * is the answer. `ids` are copied. */
void request_again(struct core *core, const struct request *like, bool changed, const uint64_t *ids,
                   uint32_t count);
/* Returns false, and sends UNKNOWN, if the route has not sent HELLO. */
bool request_greeted(struct core *core, const struct event *event);
void request_refuse(struct core *core, const struct event *event, int error, enum why why);
/* Answers an ASK, with what the store has read for it. */
void core_answer(struct core *core, const struct op *read);

/* ---- orders.c ---- */
/* Carries out a request on one job. Returns false if there was nothing to do. */
bool order_job(struct core *core, const struct request *request, const struct job_view *view);
/* Cancels a job that has not ended, and tells the worker that runs it. */
void cancel_job(struct core *core, struct job *job);
/* Sends CANCEL to the worker that runs it, when its end is stored. */
void tell_stop(struct core *core, struct job *job);

/* ---- health.c: records what the decision needs ---- */
void health_note_clock(struct core *core, uint64_t now_ms, uint64_t wall_ms);
void health_tick(struct core *core); /* once a second */
/* `wrote`: it changed something, instead of only answering questions. */
void health_note_commit(struct core *core, const struct batch *batch, bool wrote);
/* When the store's current work will have taken too long; UINT64_MAX: it is idle. */
uint64_t store_stalls_at(const struct core *core);
bool store_stalled(const struct core *core);

/* ---- figures.c ---- */
void figures_tick(struct core *core);
uint64_t figures_deadline(const struct core *core);

/* ---- idle.c ---- */
void idle_tick(struct core *core);

/* ---- view.c: combines stored views with what is in memory ---- */
void view_overlay(struct core *core, struct job_view *view);
/* Loads the job of a view into memory; NULL if it has ended. Call job_seen() afterwards. */
struct job *job_from_view(struct core *core, const struct job_view *view);
/* It was loaded to be looked at: removes it from memory, unless a change is being stored. */
void job_seen(struct core *core, struct job *job);
bool view_ended(const struct job_view *view);

/* ---- waiters.c ---- */
/* Holds a WAIT whose jobs have been read. False: answer it now, with what there is. */
bool waiters_hold(struct core *core, const struct request *request, const struct job_view *views,
                  uint32_t count);
void waiters_job_ended(struct core *core, uint64_t id);
/* Its key has changed, so drop what it waits for. If it still has the right, it asks again after
 * its HELLO. */
void waiters_forget(struct core *core, route_t route);
void waiters_tick(struct core *core);
void waiters_fini(struct core *core);

/* ---- logs.c: logs of jobs, for people ---- */
/* The store has read the job for a LOG. */
void log_found(struct core *core, const struct request *request, struct job_view *view);
/* Like waiters_forget(). */
void logs_forget(struct core *core, route_t client);
void logs_tick(struct core *core); /* once a second */
void logs_fini(struct core *core);

/* ---- defaults.c ---- */
void defaults_init(struct core *core);
void defaults_fini(struct core *core);
void defaults_boot(struct core *core, const struct boot *boot);
/* Whether there are any. */
bool defaults_any(const struct core *core);
/* Adds the defaults of the kind, then of the queue, for options that were not given, and records
 * that in the spec. The defaults are borrowed. */
void defaults_fill(const struct core *core, struct slice queue, struct slice kind,
                   struct job_request *asked);

/* ---- submits.c, dones.c ---- */
/* Finds the lane, or creates it, its row and the queue's. NULL: LANES_MAX is reached. */
struct lane *lane_for(struct core *core, struct slice queue, struct slice kind);
/* A job that no client submits, created by a schedule. */
struct own_job {
    uint64_t id; /* already drawn */
    struct lane *lane;
    uint8_t priority;
    uint64_t due_ms;       /* Unix ms; in the past: ready at once */
    struct job_spec *spec; /* takes over the reference */
    struct slice args;     /* in the blob, or static */
    struct blob *blob;
    const struct verdict_op *verdict; /* in memory of the open batch */
};
void submit_own(struct core *core, const struct own_job *job);
/* Repeats the acknowledgement of everything that is stored and not confirmed. */
void acknowledge_again(struct core *core, const struct client *c);
/* Reads a client's row, which counts as use. */
void client_load(struct core *core, struct client *c);
/* A job has ended, and its client session wants to know. */
void done_tell(struct core *core, const struct job *job, const struct done_row *row);
/* Sends ends that were not sent yet, from the store. */
void done_resume(struct core *core, struct client *c);

/* ---- not_resident.c: what a worker says about jobs that are not in memory ---- */
void not_resident_results(struct core *core, struct session *s, const struct event *event,
                          const uint32_t *missing, uint32_t count);
void not_resident_held(struct core *core, struct session *s, const uint64_t *ids,
                       const uint32_t *runs, const uint32_t *ms, uint32_t count);
void not_resident_found(struct core *core, struct op *op);
/* Whether the store is already being asked about as many jobs as allowed. Then nothing is accepted
 * that would add more. */
bool not_resident_full(const struct core *core);

/* ---- faults.c: kinds that a session's host fails to start ---- */
/* A run did not start; call this after its job has changed. */
void fault_failed(struct core *core, struct session *s, const struct job *job,
                  const struct run_end *end);
void fault_ran(struct core *core, struct session *s, const struct job *job);
/* Whether the session shuns the kind, and gets a job of it only now and then. */
bool fault_shuns(const struct session *s, struct slice kind);
/* Whether it may get the first job of the band. For a session with faults. */
bool fault_allows(const struct core *core, const struct session *s, const struct band *band,
                  bool prefetch);
void fault_granted(struct core *core, struct session *s, const struct job *job);
void faults_forget(struct core *core, struct session *s);
void faults_tick(struct core *core);
uint64_t faults_deadline(const struct core *core);

/* ---- on_worker.c: jobs that a HELLO lists ---- */
/* Whether the session keeps a run that it lists; otherwise the worker has to abandon it. `ms` is
 * its running time, UINT32_MAX: not started. */
bool held_keep(struct core *core, struct session *s, const struct access *access, struct job *job,
               uint32_t run, uint32_t ms);
/* WELCOME is sent when the store has answered everything about the session, because it says which
 * RESULTS are durable. Only then does the session get jobs. */
void hello_welcome(struct core *core, struct session *s);
void hello_welcomed(struct core *core, const struct action *welcome);
/* Sends ABANDON to the worker, when batch `after` is stored. */
void tell_abandon(struct core *core, const struct session *s, uint64_t id, uint32_t run,
                  uint64_t after);

/* ---- on_results.c ---- */
/* What RESULTS says about its job number `at`, besides the outcome. Slices are borrowed from the
 * frame. */
struct run_end run_end_of(const struct event *e, uint32_t at, struct slice result);
/* Why the session's report on this run does not count. It counts for the job's last run, if no
 * other session has the job. */
enum why result_refused(const struct core *core, const struct job *job, uint32_t run,
                        const struct session *s, const struct access *access);
/* A result without effect, which is counted as stale. */
void result_stale(struct core *core, enum why why, uint64_t id, uint32_t run);
/* Applies an outcome to a job, whose last run this was. */
void apply_outcome(struct core *core, struct job *job, enum outcome outcome,
                   const struct run_end *end);
void results_acknowledge(struct core *core, struct session *s);

/* ---- what the store has done or read ---- */
/* Why the store has no room for more, as of the last commit; 0: it has. */
int store_refusal(struct core *core);
#define SILENT(name)
#define ANSWERED(name)                   void on_stored_##name(struct core *core, struct op *op);
#define OP(symbol, name, access, answer) answer(name)
#include "broker/model/ops.def"

#define EVENT(symbol, name) void core_on_##name(struct core *core, const struct event *event);
#include "broker/core/event.def"

#endif
