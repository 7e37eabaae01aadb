/* event.h: events that the core processes. Slices and blobs are borrowed for the step; what is kept
 * is copied or referenced.
 *
 * A peer is identified by its route: the connection that it uses. The net layer creates routes; the
 * core only compares them. */
#ifndef BROKER_CORE_EVENT_H
#define BROKER_CORE_EVENT_H

#include "broker/model/batch.h"
#include "broker/model/schedule_def.h"
#include "proto/model/access.h"
#include "proto/model/unresponsive_processes.h"

typedef uint64_t route_t; /* 0: none */

enum event_type {
#define EVENT(symbol, name) EV_##symbol,
#include "broker/core/event.def"
    EV_COUNT
};

/* Jobs as listed in RESULTS and HELLO: ids[i] or first_id + 256 * i, runs[i] or 1. */
struct job_refs {
    uint32_t count;
    uint64_t first_id;
    struct slice ids, runs; /* COL64, COL32 */
};

static inline uint64_t job_refs_id(const struct job_refs *refs, uint32_t at)
{
    return refs->ids.len ? slice_u64_at(refs->ids, at) : refs->first_id + ID_STEP * (uint64_t)at;
}

static inline uint32_t job_refs_run(const struct job_refs *refs, uint32_t at)
{
    return refs->runs.len ? slice_u32_at(refs->runs, at) : 1;
}

struct event {
    enum event_type type;
    uint64_t now_ms;    /* monotonic */
    uint64_t wall_ms;   /* Unix ms */
    uint64_t waited_ms; /* how long the broker has waited for its database since the last event */
    route_t route;
    uint64_t request;            /* request number of the message */
    const struct access *access; /* rights of the sender; NULL: the broker itself */
    uint32_t preview;            /* for requests that are answered with jobs, as in GET */
    union {
        struct { /* WORKER_HELLO: one part of it */
            const uint8_t *session;
            uint64_t number, results_next;
            uint32_t part, parts;
            struct slice name, host, version, commit;
            uint32_t pid, slots, max_silence_ms, max_silence_floor_ms;
            bool strict, draining, awaits_acks;
            bool shows_logs; /* it accepts LOG */
            bool watches_stall;
            const struct slice *queues, *kinds;
            uint32_t queue_count, kind_count;
            struct slice weights, queue_slots; /* COL32, one per queue, or empty */
            struct job_refs held;
            struct slice held_ms; /* COL32 */
        } worker_hello;
        struct {
            uint64_t hello;
            uint32_t credit;
            bool busy; /* it has no credit because no slot is usable, but is not draining */
            struct unresponsive_processes unresponsive;
        } credit;
        struct {
            uint64_t hello, number;
            struct job_refs jobs;
            struct slice outcomes;       /* COL8 or empty */
            struct slice result_lengths; /* COL32 or empty */
            struct slice results;
            const struct detail *details; /* one per job, or NULL if there are none */
            struct slice run_us;          /* COL32 or empty */
            struct blob *frame;           /* contains the data of the slices */
        } results;
        struct {
            struct job_refs jobs;
            struct slice done, totals; /* COL64; totals may be empty */
            struct slice text_lengths; /* COL32 or empty */
            struct slice texts;
        } progress;
        struct {
            struct job_refs jobs;
            struct slice numbers, lengths; /* COL32 */
            struct slice values;
            struct blob *frame; /* contains the data of the slices */
        } checkpoint;
        struct { /* STEPS, STEP, SIGNAL */
            struct step_request request;
            struct blob *frame; /* contains the data of the slices */
        } step;
        struct {
            uint64_t offset;
            struct slice bytes; /* empty: nothing new */
        } log_part;
        struct {
            uint64_t id, offset;
            uint32_t attempt; /* 0: the newest */
            uint32_t hold_ms;
        } log;
        struct {
            const uint8_t *session;
            uint64_t number, submit_confirmed, done_confirmed;
            bool knows_queue_full; /* as an outcome of single jobs */
        } client_hello;
        struct { /* route 0: from the store's inbox, without a session */
            uint64_t number, confirmed;
            struct slice rows; /* COL64: where in the inbox they are */
            struct slice queue, kind;
            struct job_request asked;
            uint64_t at_ms; /* 0: now */
            bool notify, temporary_keys, in_order;
            uint8_t key_until; /* enum key_until */
            uint32_t count;
            struct slice arg_lengths, args, key_lengths, keys;
            struct job_keys job_keys;
            struct job_batch_terms terms;
            struct blob *frame;
        } submit;
        struct {
            struct defaults set; /* in addition to the existing ones */
            uint32_t unset;      /* JOB_OPTION_BIT() of defaults to be removed */
        } defaults;
        struct limit_change limit_set;
        struct {
            bool metrics;      /* also totals and histograms */
            uint32_t kinds;    /* for KINDS: at most this many */
            struct slice kind; /* for KINDS: only this one; empty: all */
        } queues;
        struct {
            uint64_t number;
        } done_ack;
        struct {                 /* GET, WAIT, CANCEL, PARKED by ids */
            struct slice ids;    /* COL64 */
            uint32_t hold_ms;    /* WAIT */
            struct slice step;   /* GET */
            bool unless_running; /* CANCEL */
        } ids;
        struct {
            int state; /* enum job_state, or -1 for any */
            struct slice queue, kind;
            uint64_t after, before; /* before 0: rising IDs; otherwise falling ones below it */
            uint32_t limit;
            uint64_t count; /* only count the jobs, up to this many; 0: list them */
            struct job_search search;
        } list;
        struct {
            int state; /* enum job_state, or -1 for any that has not ended */
            struct slice queue, kind, group, batch;
            uint64_t upto; /* highest ID to cancel; 0: the current one */
            struct match_at from;
        } cancel_all;
        struct {              /* PARKED */
            uint8_t action;   /* enum parked_action */
            bool all;         /* by filter instead of ids */
            struct slice ids; /* COL64 */
            struct slice queue, kind, group, batch;
            uint64_t after;
        } parked;
        struct {
            struct slice queue;
            bool paused, create;
        } pause;
        struct {
            struct slice queue;
            bool dry_run;
        } queue_delete;
        struct {
            struct slice who; /* as for session_meant() */
            bool drained;
        } drain;
        struct {
            struct slice source;
            const struct schedule_def *defs; /* checked one by one */
            uint32_t count;
        } schedule_put;
        struct {
            struct slice name; /* only this one; empty: all */
            uint64_t epoch, after, since;
            uint32_t limit, hold_ms;
        } schedules;
        struct {
            uint8_t action; /* enum schedule_action */
            const struct slice *names;
            uint32_t count;
            struct slice source; /* only schedules of this source; empty: any */
        } schedule_act;
        struct {
            uint64_t epoch;
            uint32_t count;
            uint8_t mode; /* enum fire_mode */
            uint8_t overlap;
            /* COL64, COL64 or empty, COL64 */
            struct slice revisions, previous_ms, nominals_ms;
            struct slice asks, firsts_ms, counts; /* COL8, COL64, COL32; each may be empty */
        } fire;
        struct {
            answer_fn *answer;     /* returned with ANSWER */
            const struct op *read; /* what to ask the store first; NULL: nothing */
            uint64_t read_cost;    /* approximate number of rows it examines */
            struct blob *frame;    /* contains the data of the slices in `read`, or NULL */
        } ask;
        struct {
            struct slice source, code, text;
        } notice;
        struct {
            struct slice source;
            uint64_t hash;
            bool changed;   /* while the scheduler was running */
            bool unrelated; /* it shares no schedule with the source */
        } schedule_file;
        struct {
            struct batch *batch; /* returned with its answers */
        } stored;
        struct {
            const uint64_t *owners; /* their keys were removed or changed */
            uint32_t count;
        } revoke;
        struct {
            uint64_t ms;
        } slept;
        struct {
            uint32_t topics; /* bits of enum topic: those that somebody watches */
        } watch;
        struct {
            const struct boot *boot;
        } boot;
    };
};

/* A decoded DETAIL. */
struct detail {
    struct slice code, message, log, signal;
    int16_t exit_status; /* -1: none */
    uint64_t delay_ms;
    uint64_t log_bytes;
    bool has_delay, discard, handled, requeue, failed;
    uint8_t hold; /* enum hold_scope; 0: none */
};

/* The outcome of the job at index `at` of a RESULTS. */
static inline enum outcome results_outcome(const struct event *e, uint32_t at)
{
    return e->results.outcomes.len ? e->results.outcomes.data[at] : OUTCOME_COMPLETED;
}

/* How long that job ran; 0 if it did not start, or the worker has not said. */
static inline uint32_t results_run_us(const struct event *e, uint32_t at)
{
    return e->results.run_us.len ? slice_u32_at(e->results.run_us, at) : 0;
}

#endif
