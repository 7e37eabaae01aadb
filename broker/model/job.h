/* job.h: a job, in memory and for the store. */
#ifndef BROKER_MODEL_JOB_H
#define BROKER_MODEL_JOB_H

#include "broker/model/job_spec.h"
#include "proto/model/job_state.h"

#define ID_STEP 256 /* between the IDs of a shard, which are counter << 8 | shard */

/* Stored, so a bit never changes its meaning. */
enum job_flag {
    /* its last run was handed out and lost; the next one needs a new run number, and so a commit */
    JOB_SPENT = 1,
    JOB_LOSS_PARKED = 2, /* parked only because of losses; a late result still counts */
    JOB_NOTIFY = 4,      /* its client session is told when it ends */
    JOB_KEYED = 8,       /* holds an idempotency key */
    JOB_HAS_ROW = 16,    /* has a row by ID; otherwise its only row is the lane's */
    /* due_ms follows the wall clock; without this, it is a delay and follows the monotonic clock */
    JOB_AT = 32,
    JOB_SCHEDULE = 64, /* created by a schedule: has a row by ID, and its end matters there */
    JOB_GIVEN_BACK = 128 | 256, /* how many hosts in a row could not start it, up to 3 */
    JOB_ADVANCED = 512,         /* its checkpoint has changed since it last failed or was lost */
    JOB_STARTS_TOTAL = 1024,    /* its total_timeout counts from the start of this run */
    JOB_LOSS_COUNTED = 2048,    /* `losses` includes its last run, unless a worker still has it */
    JOB_STARTED = 1 << 12,      /* it has a unique key, and has been handed out at least once */
    JOB_GROUPED = 1 << 13,      /* it has a group, and so a row by ID */
    JOB_BLOCKED = 1 << 14,      /* scheduled, but without a time: it waits in a line */
    JOB_RESERVED = 1 << 15,     /* ready, and its group's rate keeps one start for it */
    JOB_CHARGED = 1 << 16,      /* ready, and has used that start */
    JOB_AWAITS = 1 << 17,       /* its batches have not let it go; if blocked, it waits for them */
    JOB_AWAITED_FAILED = 1 << 18, /* to be cancelled: one of them can no longer complete */
    JOB_NOT_NEEDED = 1 << 19,     /* to be cancelled: it waits for a failure, and all completed */
    JOB_STEPS = 1 << 20,          /* it has steps, and so a row by ID; only the store knows this */
    JOB_ASLEEP = 1 << 21,         /* scheduled, and waiting for a step; set by the store */
    /* its process ended when it last ran; only a hint for workers */
    JOB_INTERRUPTED = 1 << 22,
    /* its `failures` have used no attempts, since the application has retried them itself */
    JOB_UNCOUNTED = 1 << 23,
    JOB_OVERTAKEN = 1 << 24,  /* a newer job with its unique key has started */
    JOB_SUPERSEDED = 1 << 25, /* such a job is due, so it is cancelled unless its retry runs */
    JOB_MANUAL = 1 << 26,     /* with JOB_SCHEDULE: it was triggered or backfilled */
    JOB_GAVE_WAY = 1 << 27,   /* parked because its schedule's next run was due */
};
#define JOB_UNWANTED (JOB_AWAITED_FAILED | JOB_NOT_NEEDED | JOB_SUPERSEDED)
/* The store sets these, and the core follows it. */
#define JOB_STORE_FLAGS                                                                            \
    (JOB_STARTED | JOB_GROUPED | JOB_BLOCKED | JOB_RESERVED | JOB_CHARGED | JOB_AWAITS |           \
     JOB_UNWANTED | JOB_OVERTAKEN)
#define GIVEN_BACK_MAX  3
#define GIVEN_BACK_ONCE (JOB_GIVEN_BACK / GIVEN_BACK_MAX) /* the lower of its two bits */

/* What identifies a job, and what changes during its life: the head of its record. */
struct job_head {
    uint64_t id;
    uint64_t seq;        /* order within its priority in the lane; for a plain job, its ID */
    uint64_t created_ms; /* Unix ms */
    uint64_t due_ms;     /* Unix ms: scheduled for, or ready or parked since */
    uint64_t begun_ms;   /* Unix ms: its first start, if it has a total_timeout; 0: none yet */
    uint64_t delay_ms;   /* the requested delay for due_ms; 0: none, or JOB_AT */
    uint32_t lane;
    uint32_t run;        /* fencing number, 1 for the first */
    uint32_t failures;   /* counted against max_attempts, unless JOB_UNCOUNTED */
    uint32_t losses;     /* counted against MAX_LOSSES */
    uint32_t forgiven;   /* failures and losses that no longer count, because it made progress */
    uint32_t attempts;   /* attempts recorded, of any outcome */
    uint32_t flags;      /* enum job_flag */
    uint32_t args_bytes; /* the size of its args when they were last seen; not stored */
    uint8_t priority;
    uint8_t state; /* enum job_state; a running job is stored as ready */
};

/* Whether it is parked, or waits for the time of another attempt after a failure. */
static inline bool job_has_failed(const struct job_head *head)
{
    bool delayed = head->state == JOB_SCHEDULED && !(head->flags & JOB_BLOCKED);
    return head->state == JOB_PARKED || (delayed && head->failures > 0);
}

/* Whether its time has come: it is ready or running, or it waits in a line. */
static inline bool job_is_due(const struct job_head *head)
{
    return head->state == JOB_READY || head->flags & JOB_BLOCKED;
}

/* Whether it has failed, and is being tried again or will be. */
static inline bool job_is_failing(const struct job_head *head)
{
    return head->failures > 0 && head->state != JOB_PARKED;
}

/* How many of its max_attempts its failures have used. */
static inline uint32_t job_used_attempts(const struct job_head *head)
{
    return head->flags & JOB_UNCOUNTED ? 0 : head->failures;
}

static inline bool job_waits_for_batches(const struct job_head *head)
{
    return head->flags & JOB_BLOCKED && head->flags & JOB_AWAITS;
}

/* The store ends no job itself: it makes it due at once, by any clock, with the reason. */
static inline void job_make_unwanted(struct job_head *head, uint32_t why)
{
    head->state = JOB_SCHEDULED;
    head->due_ms = head->delay_ms = 0;
    head->flags = (head->flags & ~(uint32_t)JOB_AT) | why;
}

/* Whether it is a member of a batch, or waits for some. */
static inline bool job_has_batches(const struct job_spec *spec)
{
    return spec->batch.len || spec->after.len;
}

static inline uint32_t job_given_back(const struct job_head *head)
{
    return (head->flags & JOB_GIVEN_BACK) / GIVEN_BACK_ONCE;
}

/* When its total_timeout expires, by the clock for delays; UINT64_MAX: it has none, or has not
 * started. */
static inline uint64_t total_ends_ms(const struct job_head *head, const struct job_spec *spec)
{
    return head->begun_ms && spec->total_timeout_ms ? head->begun_ms + spec->total_timeout_ms
                                                    : UINT64_MAX;
}

/* It was to start and has not, so its total_timeout begins with another run. */
static inline void job_undo_total(struct job_head *head)
{
    if (head->flags & JOB_STARTS_TOTAL)
        head->begun_ms = 0;
}

/* The expiry of a job into which a debounced submit is merged. */
static inline uint64_t job_later_expiry(const struct job_spec *job, const struct job_spec *submit)
{
    if (!job->expires_ms || !submit->expires_ms)
        return 0;
    return job->expires_ms > submit->expires_ms ? job->expires_ms : submit->expires_ms;
}

/* Whether the store has to know about its next start. */
static inline bool job_start_counts(const struct job_head *head, const struct job_spec *spec)
{
    return head->flags & JOB_RESERVED || (spec->unique_key.len && !(head->flags & JOB_STARTED));
}

/* Core and store both apply such a start to their copy of the head. */
static inline void job_note_start(struct job_head *head, const struct job_spec *spec)
{
    if (head->flags & JOB_RESERVED)
        head->flags ^= JOB_RESERVED | JOB_CHARGED;
    if (spec->unique_key.len)
        head->flags |= JOB_STARTED;
}

enum attempt_outcome {
    ATTEMPT_COMPLETED,
    ATTEMPT_FAILED,
    ATTEMPT_LOST,
    ATTEMPT_TIMEOUT,
    ATTEMPT_SNOOZED,
    ATTEMPT_RELEASED,
    ATTEMPT_CANCELLED,
    ATTEMPT_OUTCOME_COUNT
};

/* One report of a handler. */
struct progress_mark {
    uint64_t at_ms;       /* Unix ms; 0: none */
    uint64_t done, total; /* as below */
};

/* The latest progress of a run. */
struct progress {
    uint64_t at_ms;       /* Unix ms; 0: none reported */
    uint64_t done, total; /* total 0: done is hundredths of a percent; or PROGRESS_COUNT */
    struct slice text;
    struct progress_mark first; /* of this run; not stored */
};

/* The message of an attempt that the broker has timed out by itself. Its handler may still run. */
#define RUN_UNREPORTED_TEXT "the worker did not report before the run timeout expired"

/* A recorded run of a job. Slices are borrowed. */
struct attempt {
    uint32_t number; /* 1, 2, ... in the order of recording */
    uint32_t run;
    uint8_t outcome;               /* enum attempt_outcome */
    int16_t exit_status;           /* -1: none */
    uint64_t started_ms, ended_ms; /* Unix ms; 0: not known */
    struct slice worker, code, message, log, signal;
    uint64_t log_bytes; /* size of everything it logged; 0: unknown */
    struct progress progress;
};

/* Whether the job does nothing but wait for a retry, so that a newer job may take its place. The
 * retry may be due, and only the core knows whether a ready one has started. `last` is the job's
 * last attempt. A job with steps or a checkpoint has work to resume. */
static inline bool job_only_awaits_retry(const struct job_head *head, const struct attempt *last,
                                         bool has_checkpoint)
{
    bool failed = last->outcome == ATTEMPT_FAILED || last->outcome == ATTEMPT_TIMEOUT;
    bool waits = head->state == JOB_SCHEDULED || head->state == JOB_READY;
    return failed && waits && last->run + 1 == head->run && !(head->flags & JOB_STEPS) &&
           !has_checkpoint;
}

/* Returns the last `max` bytes of a log. */
static inline struct slice log_tail(struct slice log, size_t max)
{
    return log.len <= max ? log : slice_of(log.data + (log.len - max), max);
}

#endif
