/* state.h: the core's state, for the files in this folder. */
#ifndef BROKER_CORE_STATE_H
#define BROKER_CORE_STATE_H

#include "broker/core/clients/clients.h"
#include "broker/core/jobs/kind_meter.h"
#include "broker/core/jobs/may_start.h"
#include "broker/core/jobs/pace.h"
#include "broker/core/jobs/unblock.h"
#include "broker/core/schedules/schedules.h"
#include "proto/base/err.h"

#define CLOCK_SLOTS    4096 /* seconds in the wheel */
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
    const char *failure; /* why it has failed, until that is told */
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
    struct rewritten { /* bytes of args that it rewrites to make jobs ready: see SLICE_ARGS_BYTES */
        uint64_t due, doubt;
    } rewritten;
    uint64_t ends_due_ms; /* when the open batch is sealed for its ends; 0: it has none that wait */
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
    uint64_t window_bytes; /* of the jobs in windows, and of the blobs that they keep alive */
    uint64_t paging_bytes; /* of the pages that are being read */
    uint64_t unsent_bytes; /* of the granted jobs that wait for the store */
    struct list windows;   /* bands that can be trimmed, least recently filled first */
    uint32_t bands_active; /* bands with jobs in memory */
    uint32_t bands_ready;  /* bands whose first job may be handed out if a worker is free */
    struct list apart;     /* suspects that no session admits */
    uint64_t apart_serial; /* rises with each that is added */
    struct job *refused;   /* during a dispatch: a suspect that a session did not admit */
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
    struct list late_queues;           /* that have jobs in PLACE_LATE; they take turns */
    uint32_t late_count;               /* of those jobs */
    struct pace pace;                  /* at which they become ready */
    bool due_complete, due_loading;
    uint64_t overdue_ms; /* as in the last stored batch */
    bool overdue_loading;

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
    struct unblock unblock;

    /* peers */
    struct strmap sessions_by_id;
    struct idmap sessions_by_route;
    struct list sessions;  /* alive, suspect or draining, by `heard` */
    struct list lapsed;    /* by when they lapsed, or were loaded at the start */
    struct list hungry;    /* may be given jobs */
    struct list granting;  /* got some in this dispatch */
    uint64_t offered;      /* free credit of the hungry sessions */
    uint64_t free_credit;  /* the same at the end of the last turn */
    uint64_t start_due_ms; /* serving clock: when a session may be tried again; 0: none */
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
    struct limiters limiters;

    /* rates and latencies */
    struct list meters;
    uint32_t meter_count; /* of them with histograms of their own */
    uint32_t meter_slot;  /* the current histograms */
    uint32_t meter_second;
    uint64_t meter_due_ms;
    struct latencies shared_latencies; /* for all queues above METER_QUEUES */
    struct meter nobodys_meter;        /* used when out of memory */
    struct spans nobodys_spans;
    struct meter_memo memos[LATENCY_COUNT];
    uint32_t oldest_from; /* lane where the next search for the oldest job begins */
    struct kind_meters kind_meters;
    struct { /* the store counts the jobs of each lane: see requests/kinds.c */
        enum { CENSUS_IDLE, CENSUS_AT_STORE, CENSUS_PAUSED } phase;
        uint64_t resume_ms;
    } census;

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

/* Converts a time by the clock for delays to a wait from now; 0 if it is over. */
static inline uint64_t core_ms_until(const struct core *core, uint64_t smooth_ms)
{
    return smooth_ms > core_smooth_ms(core) ? smooth_ms - core_smooth_ms(core) : 0;
}

/* Whether every worker from before the start has said what it runs, or has been given up. */
static inline bool core_knows_runs(const struct core *core)
{
    return !core->grace_until && core->doubt_count == 0 && core->not_resident == 0;
}

/* Sets the event being handled. For an answer of the store, that is the event that asked. */
static inline void work_for(struct core *core, enum event_type event, route_t route)
{
    core->handling.event = event;
    core->handling.route = route;
}

static inline bool core_watches(const struct core *core, enum topic topic)
{
    return (core->watched >> topic) & 1u;
}

/* ---- meter.c, kind_meter.c: activity of queues and kinds, for people ---- */
static inline struct meter *meter_of(struct core *core, struct queue *queue)
{
    struct meter *m = queue->meter ? queue->meter : meter_open(core, queue);
    m->used = true;
    return m;
}

static inline struct kind_meter *kind_meter_of(struct core *core, struct lane *lane)
{
    struct kind_meter *m = lane->meter ? lane->meter : kind_meter_open(core, lane);
    m->used_second = core->meter_second;
    return m;
}

/* Counts for the lane's kind, and for its queue. */
static inline void meter_count(struct core *core, struct lane *lane, enum rate rate, uint64_t count)
{
    meter_of(core, lane->queue)->rates.counts[rate] += count;
    kind_meter_of(core, lane)->rates.counts[rate] += count;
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

/* ---- handlers: of what the store has done or read, and of events ---- */
#define SILENT(name)
#define ANSWERED(name)                   void on_stored_##name(struct core *core, struct op *op);
#define OP(symbol, name, access, answer) answer(name)
#include "broker/model/ops.def"

#define EVENT(symbol, name) void core_on_##name(struct core *core, const struct event *event);
#include "broker/core/event.def"

#endif
