/* core.h: the broker's logic. Events go in, actions come out, and the time is in the event. It uses
 * no clock, socket, file, thread or log.
 *
 * "Durable, then speak": every object remembers the last batch that changed it, and every action
 * that reveals its state waits until that batch is stored. */
#ifndef BROKER_CORE_CORE_H
#define BROKER_CORE_CORE_H

#include "broker/core/action.h"
#include "broker/core/inspect/health.h"
#include "broker/core/jobs/ignore_reasons.h"

struct core;

/* How long an idle store may leave ends that nobody waits for to the next commit. */
#define END_DELAY_MS 50
/* The same while the feed's job.completed has a subscriber, who may be following that very job. */
#define WATCHED_END_DELAY_MS 5

struct core_options {
    uint64_t heartbeat_ms;   /* interval of heartbeats in both directions */
    uint64_t lease_ms;       /* silence after which a session's jobs run elsewhere */
    uint64_t max_silence_ms; /* for workers whose HELLO has none */
    uint64_t restart_grace_ms;
    uint64_t window_bytes;    /* memory for waiting jobs: 64 MiB */
    uint32_t out_max;         /* maximum number of jobs at workers: 1 million */
    uint32_t due_resident;    /* about so many scheduled jobs stay in memory: DUE_RESIDENT */
    uint64_t uncommitted_max; /* bytes of submits that are not durable; see core_frontend_open() */
    uint64_t commit_limit_ms; /* a commit that takes longer makes the broker unhealthy */
    uint64_t end_delay_ms;    /* END_DELAY_MS; 0: ends are committed at once, like other changes */
    uint64_t seed;            /* for its random numbers */
    uint32_t set_aside_after; /* the fewest failures in a row that put a worker on trial; 0: off */
    uint8_t shard;
    /* Called within core_step for everything that had no effect, with the reason. It must not call
     * the core. NULL: nobody needs it, and it costs nothing. */
    void (*ignored)(void *ctx, const struct ignored *ignored);
    void *ctx;
};

#define DUE_RESIDENT 10000

#define CORE_OPTIONS_DEFAULT                                                                       \
    ((struct core_options){.heartbeat_ms = 1000,                                                   \
                           .lease_ms = 10000,                                                      \
                           .restart_grace_ms = 30000,                                              \
                           .window_bytes = 64u << 20,                                              \
                           .out_max = 1000000,                                                     \
                           .due_resident = DUE_RESIDENT,                                           \
                           .uncommitted_max = 8u << 20,                                            \
                           .commit_limit_ms = 1000,                                                \
                           .set_aside_after = 3,                                                   \
                           .seed = 1})

struct core *core_new(const struct core_options *options); /* NULL when out of memory */
void core_destroy(struct core **core);

/* Processes one event completely. Then core_actions says what to do. EV_BOOT must be the first. */
void core_step(struct core *core, const struct event *event);
/* The actions of the last step, in order. */
const struct action *core_actions(const struct core *core, uint32_t *ret_count);
/* Reports whether an ACT_JOBS was sent. If not, none of its jobs counts as handed out. Call this
 * before looking at the next action, because it may add actions. */
void core_sent(struct core *core, const struct action *action, bool sent);
/* An ACT_DONE, or its ends from `number` on, could not be sent. The client gets them when it next
 * sends something. */
void core_done_unsent(struct core *core, const struct action *action, uint64_t number);
/* The peer's socket did not accept this ACT_SUBMIT_ACK. */
void core_ack_unsent(struct core *core, const struct action *action);
/* A worker's socket did not accept an acknowledgement, CANCEL or ABANDON. The worker is asked for a
 * HELLO when it next sends something, since that repeats them all. */
void core_worker_missed(struct core *core, const struct action *action);

/* Returns when it wants the next EV_TICK (monotonic ms); UINT64_MAX: never. */
uint64_t core_next_deadline(const struct core *core);
/* Returns false while uncommitted bytes or pending questions exceed their limit: do not read the
 * frontend then. While the store hangs, submits are read and refused, so that other messages get
 * through. */
bool core_frontend_open(const struct core *core);
/* Whether there are changes or work for EV_TURN. */
bool core_wants_turn(const struct core *core);
/* Whether ends of jobs wait for the next commit. It comes by core_next_deadline(). */
bool core_delays_ends(const struct core *core);

/* ---- what the caller may read between steps ---- */

/* One job of an ACT_JOBS. */
struct job_grant {
    uint64_t id;
    uint32_t run, attempt, max_attempts, run_timeout_ms, stall_ms, lane;
    struct slice queue, kind, args, checkpoint, meta, traceparent, group_key, batch, after;
    struct slice schedule; /* the schedule that created it, otherwise empty */
    uint64_t nominal_ms;
    bool interrupted;
};
/* Returns the latest progress of its run; NULL if there is none or the job is not in memory. */
const struct progress *core_job_progress(const struct core *core, uint64_t id);
bool core_job_runs(const struct core *core, uint64_t id);
void core_job_grant(const struct core *core, const struct job *job, struct job_grant *ret);

enum session_state {
    SESSION_ALIVE,
    SESSION_SUSPECT,
    SESSION_DRAINING,
    SESSION_LAPSED,
    SESSION_STATE_COUNT
};

/* Some of a worker's slots, and how many jobs have them. */
struct slot_count {
    uint32_t slots, out;
};

struct worker_view {
    struct slice session, name, host, version, commit;
    enum session_state state;
    bool drained; /* drained by a person, whatever its state */
    uint32_t pid, slots, credit, out;
    const struct slice *queues, *kinds;
    const struct slot_count *queue_slots; /* one per queue, or NULL */
    uint32_t queue_count, kind_count;
    uint64_t completed, failed, runs, run_us; /* since it joined, or the broker started */
    struct figures figures;                   /* only rates */
};
/* Iterates over the sessions that match `who`, a name or the first digits of a session (empty:
 * all). *cursor starts as NULL; returns false at the end. */
bool core_worker_next(const struct core *core, const void **cursor, struct slice who,
                      struct worker_view *ret);
/* Writes up to `max` IDs of the jobs at the current worker of `cursor`, and returns their
 * number. */
uint32_t core_worker_jobs(const struct core *core, const void *cursor, uint64_t *ids, uint32_t max);

struct lost_worker {
    struct slice name;
    uint64_t at_ms;
};
/* Iterates over the sessions that were lost, also those that are back. *cursor starts as NULL. */
bool core_lost_worker_next(const struct core *core, const void **cursor, struct lost_worker *ret);

struct core_stats {
    uint64_t workers, clients, out, doubt, resident_jobs, resident_bytes, uncommitted_bytes, lanes;
    uint64_t submits, jobs_submitted, jobs_granted, results, stale_results, duplicate_submits,
        lapses, batches;
    uint64_t trimmed_parked, disk_used, disk_free;
    uint64_t commit_us_p50, commit_us_p99;              /* of the last 1024 commits */
    uint64_t schedules, verdicts[VERDICT_STORED_COUNT]; /* since the start */
    uint64_t clock_shifts; /* how often the broker was not serving for a second or more */
};
void core_get_stats(const struct core *core, struct core_stats *ret);
/* All queues together. */
void core_get_figures(const struct core *core, struct figures *ret);
void core_get_health(const struct core *core, struct health *ret);

enum waits_reason {
    WAITS_NONE,
    WAITS_SCHEDULED,
    WAITS_RETRY,
    WAITS_PAUSED,
    WAITS_NO_WORKER,
    WAITS_DRAINED,
    WAITS_NO_CREDIT,
    WAITS_BEHIND,
    WAITS_RESTART,
    WAITS_CANNOT_START,
    WAITS_SET_ASIDE,
    WAITS_APART,
    WAITS_GAVE_WAY, /* the only one for a parked job */
    /* these have a sentence for each job, with figures */
    WAITS_LIMIT,
    WAITS_RATE,
    WAITS_HOLD,
    WAITS_TURN,
    WAITS_GROUP,
    WAITS_BATCH,
    WAITS_SLEEP,
    WAITS_SIGNAL,
    WAITS_CALL,
    WAITS_COUNT
};
const char *waits_name(enum waits_reason reason);
const char *waits_text(enum waits_reason reason); /* a sentence for people */
/* A stored job's state in one word: "failing", "paused" or "no_worker" if that keeps it from
 * completing, otherwise as in job_state_name(). */
const char *core_job_state(const struct core *core, const struct job_head *head);
const char *topic_name(enum topic topic);
bool topic_has_queue(enum topic topic);

#endif
