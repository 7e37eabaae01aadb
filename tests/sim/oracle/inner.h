/* inner.h: what the oracle remembers. From outside, much is uncertain: a request may have been lost
 * in a crash, a silent worker may have lost its lease. A rule is checked only where the facts are
 * certain. */
#ifndef TESTS_SIM_ORACLE_INNER_H
#define TESTS_SIM_ORACLE_INNER_H

#include <inttypes.h>

#include "broker/model/batch.h"
#include "proto/base/compare.h"
#include "proto/base/list.h"
#include "proto/base/map.h"
#include "proto/wire/wire.h"
#include "tests/sim/oracle/oracle.h"

enum promise {
#define PROMISE(symbol, text) PROMISE_##symbol,
#include "tests/sim/oracle/promises.def"
};

/* The orders that were sent for a job, whether or not they were carried out. */
enum order { CANCEL = 1, DELETE = 2, RETRY = 4, HURRY = 8, FROM_START = 16, NEW_KEYS = 32 };

struct seen_session {
    uint64_t connection, hello; /* the current ones */
    uint64_t hello_begun;       /* the highest HELLO number seen, even if parts are missing */
    uint64_t lease_ends_ms;
    uint64_t max_silence_ms;  /* 0 after a restart of the broker, until the next HELLO */
    uint64_t active_ms;       /* the latest time at which the broker may have seen a sign of life */
    uint64_t confirmed_us;    /* the latest HELLO or HEARTBEAT whose answer the worker has read */
    uint64_t heard_ms;        /* when the broker last renewed the lease */
    uint32_t lapses;          /* how often it had been silent for a whole lease by then */
    uint64_t poll;            /* request number of its last SCHEDULES; 0 unless it is a scheduler */
    uint64_t credit;          /* the highest credit that the worker has given */
    struct seen_slots *slots; /* from the current HELLO; NULL: all slots are shared */
    struct idmap submits;     /* number -> struct origin[] */
};

/* One job of a SUBMIT. */
struct origin {
    struct list link;                 /* in `origins` */
    const struct msg_submit *options; /* its columns are not kept */
    struct slice args, key, group;
    uint64_t arrived_ms; /* when the SUBMIT first reached the broker */
    uint64_t id;         /* of the job that it has created; 0: none, or not known */
    uint64_t acked_id;
    bool acked, ordered, skip_parked;
    bool gives_way;  /* a newer job with its unique key may supersede it */
    bool repeated;   /* another one has the same args and idempotency key */
    unsigned orders; /* a bit of enum order for each sort whose filter may have matched it */
};

/* A job as a program has given it to the library. */
struct call {
    uint64_t process;
    struct slice args;
    unsigned unanswered;
    bool refused;
};

struct seen_checkpoint {
    struct seen_checkpoint *older;
    uint64_t rank; /* run, number */
    struct slice value;
};

struct seen_run {
    struct seen_run *older;
    uint32_t number, attempt;
    struct seen_session *holder;
    uint64_t granted_ms;
    uint64_t limit_ms, timeout_ms; /* the run's time limit, and when that limit is reached */
    uint64_t listed;               /* the number of the last HELLO that listed the run */
    uint32_t lapses;               /* the holder's `lapses` when the run was granted */
    bool abandoned;                /* the broker has sent ABANDON for it */
    bool lease_lost;               /* the broker may have taken the job away */
    bool has_total; /* it may have a total_timeout, which a jump of the clock can end */
    bool began, returned;
    bool reported; /* the worker has sent the run's result in RESULTS */
    bool counted;  /* the result was acknowledged while the run had its lease */
    uint8_t outcome;
    uint64_t results_number, reported_ms;
    struct slice args, result;
    struct msg_detail detail;
    bool advanced; /* it has written a step, other than an open try or a repeated call */
    bool began_last_try;
    struct seen_step *wait; /* the last sleep, wait or call that it has written; NULL: none */
    bool wait_is_open;      /* the broker has answered that `wait` is open */
};

struct seen_job {
    struct list link; /* in `out` */
    uint64_t id;
    uint64_t known_ms;           /* since when it is known to be stored */
    const struct origin *origin; /* NULL: a schedule's run, a handler, or not known yet */
    struct slice queue, kind, group;
    struct seen_run *run; /* the newest; NULL: none */
    struct seen_checkpoint *checkpoint;
    struct seen_step *steps;
    uint64_t keys, keys_run;   /* the number in its keys, and the run that has last read it */
    bool never_expires;        /* a run's write of a step was acknowledged */
    uint64_t acked_checkpoint; /* the rank of the newest acknowledged checkpoint */
    uint64_t done_number;      /* 0: no DONE has named it */
    uint8_t done_state;
    unsigned orders; /* a bit of enum order for each sort of order that named the job's ID */
    bool told, in_store;
    /* handled: a failure handler for the job was seen. needs_handler: the job is parked, cancelled
     * or expired at the end, and has asked for one. */
    bool handled, needs_handler;
};

struct oracle {
    struct oracle_options options;
    struct batch *arena;
    struct strmap sessions;   /* session -> struct seen_session */
    struct idmap connections; /* -> struct seen_session */
    struct idmap closes;      /* connection -> when it closes, as a uint64_t */
    struct strmap calls;      /* args -> struct call */
    struct idmap ended;       /* the processes that have ended */
    struct list origins;
    struct strmap by_args;      /* -> struct origin */
    struct strmap by_key;       /* queue and idempotency key -> struct seen_job */
    struct idmap jobs;          /* id -> struct seen_job */
    struct list out;            /* jobs whose newest run may be under its lease */
    struct strmap scopes;       /* limits.c */
    struct idmap requests;      /* limits.c */
    struct strmap nominals;     /* schedules.c */
    struct idmap intervals;     /* schedules.c */
    struct idmap step_requests; /* steps.c */
    uint64_t step_frames;       /* steps.c: requests and answers so far */
    uint64_t lease_ms, fired;   /* fired: the number of nominal times in all FIREs */
    uint64_t heartbeat_ms, stalled_until_ms;
    bool at_rest;
    bool clock_set, defaults_set; /* whether that has ever happened in this seed */
    bool retains;                 /* a submit has had retain_for */
};

static inline uint64_t now_ms(const struct oracle *o)
{
    return *o->options.now_ms;
}

/* ---- oracle.c ---- */

/* Reports that a promise is broken, which ends the program. `id` is the job concerned, or 0. */
_Noreturn void fail_promise(const struct oracle *o, enum promise promise, uint64_t id,
                            const char *format, ...) __attribute__((format(printf, 4, 5)));
void assert_allocated(const struct oracle *o, bool enough);
/* These return zeroed memory, or a copy of `bytes`, that lasts as long as the oracle. */
void *alloc_in_arena(struct oracle *o, size_t size);
struct slice copy_to_arena(struct oracle *o, struct slice bytes);
/* Returns the map's entry for a pair of names. A missing entry is created as `size` zero bytes. */
void *find_or_add_entry(struct oracle *o, struct strmap *map, struct slice first,
                        struct slice second, size_t size);
struct seen_job *find_or_add_job(struct oracle *o, uint64_t id);

/* Returns the job ID at index `at` of a message, which has either a column of IDs or only the
 * first. */
static inline uint64_t id_at(struct slice ids, uint64_t first_id, uint32_t at)
{
    return ids.len ? slice_u64_at(ids, at) : first_id + (uint64_t)ID_STEP * at;
}

static inline uint32_t u32_at_or_default(struct slice column, uint32_t at, uint32_t absent)
{
    return column.len ? slice_u32_at(column, at) : absent;
}

/* One job of a JOBS. */
struct start {
    struct seen_job *job;
    struct seen_session *worker;
    uint32_t run, attempt, timeout_ms;
    uint64_t nominal_ms, hello;
    struct slice queue, kind, group, args, checkpoint, schedule, meta;
};

/* ---- submits.c ---- */

void on_submit(struct oracle *o, struct seen_session *s, const struct msg_submit *m);
void on_submit_ack(struct oracle *o, const struct seen_session *s, const struct msg_submit_ack *m);
void on_cancel(struct oracle *o, const struct msg_cancel *m);
void on_parked_order(struct oracle *o, const struct msg_parked *m);
bool may_have_received_order(const struct seen_job *j, unsigned orders);
void check_and_bind_origin(struct oracle *o, const struct start *start);

/* ---- leases.c ---- */

void on_hello(struct oracle *o, uint64_t connection, const struct msg_hello *m);
void on_abandon(struct oracle *o, const struct msg_abandon *m);
void renew_session_lease(struct oracle *o, struct seen_session *s);
void note_sign_of_life(struct oracle *o, uint64_t connection, uint64_t at_ms);
void end_session_leases(struct oracle *o, const struct seen_session *s);
bool lease_holds(const struct oracle *o, const struct seen_run *r);
void check_handler_may_begin(const struct oracle *o, const struct seen_job *j,
                             const struct seen_run *r, uint64_t clock_us);
/* Whether the job's newest run has not reported yet and certainly still has its lease. */
bool is_running(const struct oracle *o, const struct seen_job *j);

/* ---- runs.c ---- */

void on_jobs(struct oracle *o, struct seen_session *s, const struct msg_jobs *m);
void on_results(struct oracle *o, const struct seen_session *s, const struct msg_results *m);
void on_results_ack(struct oracle *o, const struct seen_session *s, uint64_t number);
/* Whether the newest run has reported this outcome. */
bool has_reported(const struct seen_job *j, enum outcome outcome);

/* ---- the rules for a start ---- */

/* Whether the job may have been parked since its newest run began. */
bool may_be_parked(const struct seen_job *j);
bool may_be_superseded(const struct seen_job *j);
void check_retry_is_allowed(const struct oracle *o, const struct start *start);
void check_attempts_and_start_time(const struct oracle *o, const struct start *start);

void on_checkpoint(struct oracle *o, const struct msg_checkpoint *m);
void on_checkpoint_ack(struct oracle *o, const struct msg_checkpoint_ack *m);
void check_start_checkpoint(const struct oracle *o, const struct start *start);

void on_limit_set(struct oracle *o, uint64_t connection, const struct msg *m);
void on_pause(struct oracle *o, uint64_t connection, const struct msg *m);
void on_limit_reply(struct oracle *o, uint64_t connection, const struct msg *m);
void check_limits(struct oracle *o, const struct start *start);

void record_slots(struct oracle *o, struct seen_session *s, const struct msg_hello *m);
void check_queue_slots_not_exceeded(const struct oracle *o, const struct start *start);

void check_group_order(const struct oracle *o, const struct seen_job *j);
void check_awaited_batches(const struct oracle *o, const struct seen_job *j);

void count_schedule_deletions(struct oracle *o, const struct msg_schedule_act *m);
void record_interval_schedules(struct oracle *o, struct slice body);
void count_fires_and_check_gaps(struct oracle *o, const struct seen_session *s,
                                const struct msg_fire *m);
void check_nominal_time(struct oracle *o, const struct start *start);

/* If `meta` is that of a failure handler, marks the failed job that it names as handled, and
 * returns that job. Otherwise returns NULL. */
struct seen_job *mark_failed_job_handled(struct oracle *o, struct slice meta);
void check_failure_handler(const struct oracle *o, const struct start *start,
                           const struct seen_job *failed);

/* ---- steps.c ---- */

/* A STEPS, STEP or SIGNAL; and any REPLY. */
void on_step_request(struct oracle *o, uint64_t connection, const struct msg *m);
void on_step_reply(struct oracle *o, uint64_t connection, const struct msg *m);
/* The body of any REPLY, which may be an array of jobs. */
void check_shown_jobs_awake(const struct oracle *o, struct slice body);
/* Whether its newest run may have snoozed for a step that is closed by now. */
bool may_be_woken(const struct oracle *o, const struct seen_job *j);
/* For a job that is scheduled in the final store. */
void check_no_missed_signal(const struct oracle *o, const struct seen_job *j);

/* ---- ends.c ---- */

void on_done(struct oracle *o, const struct msg_done *m);

#endif
