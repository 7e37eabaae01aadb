/* breakers.h: circuit breakers, one for each session, kind and type of failure. A host that fails
 * its jobs at once would go through them faster than any other. While its breaker is open, the
 * session gets only occasional trial jobs of that kind. start_failures.c and set_aside.c decide
 * when their breakers open and close. Breakers are not stored. */
#ifndef BROKER_CORE_JOBS_BREAKERS_H
#define BROKER_CORE_JOBS_BREAKERS_H

#include "broker/core/core.h"

#define BREAKER_JOBS           3 /* how many of the failed jobs a breaker remembers */
#define BREAKER_PAUSE_FIRST_MS 1000u
#define BREAKER_PAUSE_MOST_MS  60000u

/* A session has at most one open breaker for a kind. */
enum breaker_type {
    BREAKER_RUNS,   /* jobs start and then fail: set_aside.c */
    BREAKER_STARTS, /* jobs do not start: start_failures.c */
    BREAKER_TYPES
};

enum breaker_state {
    BREAKER_CLOSED,    /* it only counts */
    BREAKER_ON_TRIAL,  /* open, until other workers have shown whether the jobs are at fault */
    BREAKER_SET_ASIDE, /* open, because other workers complete what this one fails */
    BREAKER_SHUNS,     /* open, because the host cannot start the kind */
};

/* What set_aside.c knows about a session's failed runs. Times are by the serving clock. */
struct failed_runs {
    uint32_t streak;             /* different jobs that have failed in a row */
    uint32_t strikes;            /* fair trials that have failed */
    double chance;               /* that a sound worker has such a streak */
    uint64_t longest_ms;         /* of the failed runs */
    uint64_t first_ms;           /* when the first of them was granted */
    uint64_t opened_ms;          /* when the session went on trial, or was vouched for */
    uint64_t others_ms;          /* when another worker was last seen to take the kind */
    uint64_t paused_ms;          /* when the current pause began */
    uint32_t trial_lane;         /* the number of the lane of the last trial */
    uint64_t completed_at_pause; /* that lane's count when the pause began */
    uint64_t quota;              /* this many more completions end the pause early */
    bool parks;       /* the last failure asked for no retry, so the next may do so too */
    bool pause_ended; /* because another worker has gone on trial */
    bool fair;        /* other workers completed newer jobs before the last trial */
    bool vouched;     /* a person has ended the trial before there was any evidence */
};

struct breaker {
    enum breaker_type type;
    enum breaker_state state;
    struct slice kind, code, message; /* own memory; code and message of the last failure */
    uint64_t jobs[BREAKER_JOBS];      /* the last different jobs that failed; 0: none */
    uint32_t pause_ms;                /* between trials */
    uint64_t trial;                   /* only for BREAKER_STARTS: the last trial job's ID */
    uint64_t failed_ms, retry_ms;     /* serving clock: the last failure, and the next trial */
    uint64_t since_ms;                /* Unix ms: the first failure */
    struct failed_runs runs;          /* only for BREAKER_RUNS */
};

/* A kind that is failing at a worker, for `muster workers`. */
struct failing_view {
    struct slice kind, code, message; /* code and message: of the last failure */
    const char *status;               /* "cannot_start", "on_trial" or "set_aside" */
    uint64_t since_ms;                /* Unix ms */
    uint64_t retry_ms; /* Unix ms of the next trial; 0 unless worker.failing was published */
};
struct failing_cursor {
    enum breaker_type type;
    size_t at;
};
/* Iterates over the failing kinds of the worker at `worker`, which is from core_worker_next(). Zero
 * *cursor first. Returns false at the end. */
bool core_next_failing(const struct core *core, const void *worker, struct failing_cursor *cursor,
                       struct failing_view *ret);

#endif
