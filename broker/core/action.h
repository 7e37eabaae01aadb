/* action.h: what the core wants done. The caller of core_step carries out the actions in order and
 * at once. What they refer to is valid until the next step. */
#ifndef BROKER_CORE_ACTION_H
#define BROKER_CORE_ACTION_H

#include "broker/core/event.h"

struct job; /* core/jobs/jobs.h; the caller reads it with core_job_grant() */

enum action_type {
#define ACTION(symbol, name) ACT_##symbol,
#include "broker/core/action.def"
    ACT_TYPE_COUNT
};

enum topic {
#define TOPIC(symbol, name, has_queue) TOPIC_##symbol,
#include "proto/model/topic.def"
    TOPIC_COUNT
};

enum rate {
    RATE_SUBMITTED,
    RATE_COMPLETED,
    RATE_FAILED,
    RATE_PARKED,
    RATE_RUNS,    /* of kinds and workers: runs that have ended, whatever their outcome */
    RATE_BUSY_MS, /* of kinds and workers: the time of all runs, including those in progress */
    RATE_COUNT
};

enum latency {
    LATENCY_WAIT,  /* from ready to handed out */
    LATENCY_RUN,   /* as measured by the worker, otherwise from handed out to its result */
    LATENCY_TOTAL, /* from submitted until its completion was durable */
    LATENCY_COUNT
};

/* Current activity: rates over the last 10 s and 60 s, latencies of the last 60 to 90 s. */
struct figures {
    double per_s[RATE_COUNT], per_s_1m[RATE_COUNT];
    struct quantiles {
        uint64_t count; /* number of values; 0: there are no quantiles */
        uint64_t us_p50, us_p95, us_p99;
    } latency[LATENCY_COUNT];
};

/* Upper bounds, in ms, of the buckets for latencies since the start, for metrics. */
static const uint32_t span_bounds_ms[] = {5,     10,     25,      50,      100,     250,
                                          500,   1000,   2500,    5000,    10000,   30000,
                                          60000, 300000, 1800000, 3600000, 21600000};
enum { SPAN_BOUNDS = sizeof span_bounds_ms / sizeof span_bounds_ms[0] };

struct spans {
    struct span {
        uint64_t counts[SPAN_BOUNDS + 1]; /* per bucket; the last is for values above all bounds */
        uint64_t sum_us;
    } latency[LATENCY_COUNT];
};

/* A kind with jobs that wait only for a worker. */
struct waiting_kind {
    struct slice kind;
    uint64_t oldest_ms;
    bool no_worker;
};

/* A queue with its live counts, for REPLY_QUEUES. */
struct queue_view {
    struct queue_info info;
    bool full; /* it has reached its max_waiting */
    uint64_t running;
    uint64_t oldest_ready_ms;   /* 0: none is ready */
    uint64_t oldest_waiting_ms; /* of the jobs that wait only for a worker; 0: none does */
    uint64_t holds;             /* that its jobs have asked for since the start */
    struct figures figures;
    const struct spans *spans;    /* NULL unless metrics were requested */
    struct waiting_kind *waiting; /* the same */
    uint32_t waiting_count;
};

/* The jobs of one kind in one queue. */
struct kind_view {
    struct slice queue, kind;
    struct lane_counts counts; /* `ready` does not include the running jobs */
    uint64_t running;
    struct figures figures;
    const struct span *span;    /* of run times; NULL unless metrics were requested */
    uint64_t completed, failed; /* attempts; only with `span` */
};

struct kind_list {
    const struct kind_view *views; /* the busiest first */
    uint32_t count;
    uint32_t omitted; /* further kinds that the reader may see */
    bool counting;    /* the counts of stored jobs are still too low */
};

/* A schedule, for people and for schedulers. */
struct schedule_view {
    struct slice name, source, definition; /* definition: SCHEDULE as on the wire */
    uint64_t revision;
    bool deleted, paused;
    uint64_t through_ms, waiting_ms;
    const uint64_t *runs; /* its unfinished jobs; none with overlap allow */
    uint32_t run_count;
    struct ledger_row last, missed; /* judged_ms 0: none */
};

struct action {
    enum action_type type;
    route_t route;
    uint64_t request;
    union {
        bool receiving; /* as in HEARTBEAT */
        struct {
            uint64_t hello, results_next;
        } welcome;
        struct {
            uint64_t hello;
            struct job **jobs;
            uint32_t count;
            struct session *session;
        } jobs;
        struct kind_list kinds;
        uint64_t number;  /* RESULTS_ACK */
        struct slice who; /* REPLY_WORKERS: only these; empty: all */
        struct {
            const uint64_t *ids;
            const uint32_t *runs;
            uint32_t count;
        } refs;
        struct {
            struct slice ids, runs, numbers; /* COL64, COL32, COL32 */
        } checkpoint;
        struct { /* ASK_LOG, REPLY_LOG */
            uint64_t id, offset;
            uint32_t run, hold_ms; /* ASK_LOG */
            uint32_t attempt;      /* 0: there is none */
            uint8_t state;         /* enum job_state, as people see it */
            uint8_t outcome;       /* enum attempt_outcome; ATTEMPT_OUTCOME_COUNT: none yet */
            struct slice bytes;    /* from the offset on */
        } log;
        struct {
            uint64_t number, first_id;
            uint32_t count;
            const uint8_t *outcomes; /* NULL: all new */
            const uint64_t *ids;     /* NULL: consecutive from first_id */
        } submit_ack;
        struct {
            uint64_t number;
            int reason;        /* MUSTER_E* */
            uint32_t retry_ms; /* 0: never */
            const char *text;  /* static, or NULL */
        } busy;
        struct {
            const struct done_row *rows; /* by rising number */
            uint32_t count;
        } done;
        struct {
            int error;                       /* MUSTER_E*, 0: done */
            const char *text;                /* static, or NULL */
            const struct job_view *views;    /* REPLY_JOBS */
            const struct queue_view *queues; /* REPLY_QUEUES, STATS, SNAPSHOT */
            uint32_t count;
            bool more;
            bool whole; /* REPLY_STATS: the reader may see all queues, and so the workers */
            uint64_t after;
            uint64_t counted; /* REPLY_COUNT */
        } reply;
        struct {
            uint32_t count, running; /* cancelled jobs, and how many of them were running */
            bool more;               /* continue from `at`, for IDs up to `upto` */
            struct match_at at;
            uint64_t upto;
        } cancelled;
        struct {
            int error; /* MUSTER_EFULL, MUSTER_EOWNED: nothing was changed; 0: done */
            struct slice name, owner; /* if it belongs to another source: which, and whose */
            uint32_t count, changed;
        } put;
        struct {
            uint64_t epoch, revision; /* `after` for the next question */
            uint64_t newest;          /* the highest revision there is */
            bool reset;               /* from the beginning: forget what you know */
            bool more;
            bool outdated; /* another scheduler of the same source runs with a replaced file */
            const struct schedule_view *views; /* by rising revision */
            uint32_t count;
        } schedules;
        struct {
            const struct slice *names;
            const int *errors; /* one per name; 0: done */
            uint32_t count;
        } acts;
        struct {
            uint32_t count;
            const uint8_t *verdicts, *reasons; /* enum fire_verdict, fire_reason */
            const uint64_t *through_ms;        /* of the schedule, afterwards */
            const uint64_t *jobs;              /* ids; 0: none */
        } fire;
        struct {
            answer_fn *by;         /* from the event */
            const struct op *read; /* with the store's answer; NULL: the store was not asked */
        } answer;
        struct {
            const struct defaults *rows; /* kinds first, by name */
            uint32_t count;
            bool one; /* only the one that was set, not a list */
        } defaults;
        struct {
            const struct limit_view *views;
            uint32_t count;
            bool one; /* only the one that was set, not a list */
        } limits;
        struct batch *batch;
        struct {
            enum topic topic;
            uint64_t id; /* 0: not about a job */
            uint32_t attempt;
            uint32_t run; /* for job.*: the current or next run */
            uint64_t wall_ms;
            struct slice queue, kind, worker, code;
            struct slice schedule, text; /* for schedule.error: its source and text */
            struct slice status;         /* for worker.failing: as in struct failing_view */
            uint64_t nominal_ms;         /* 0: none */
            bool idle;                   /* for worker.lost: it held no job */
            struct progress progress;
        } event;
        struct {
            int error;
            const char *text;
        } failure;
    };
};

#endif
