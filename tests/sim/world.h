/* world.h: a cluster in one thread and in virtual time. Its processes are the product's own code;
 * only sockets (network.c), the store's thread (disk.c) and the system (system.c) are replaced,
 * when the program is linked. These have no argument for a context, so there is one `world`.
 *
 * Time goes from one process's turn to the next, and stands still during a turn. Everything
 * random comes from the seed. */
#ifndef TESTS_SIM_WORLD_H
#define TESTS_SIM_WORLD_H

#include "proto/base/compare.h"
#include "proto/base/list.h"
#include "proto/base/rng.h"
#include "tests/sim/model/model_peers.h"
#include "tests/sim/oracle/oracle.h"

#define BROKERS    2
#define WORKERS    MODEL_WORKERS
#define CLIENTS    3
#define SCHEDULERS 2
#define PEERS      (WORKERS + CLIENTS + SCHEDULERS)
#define NEVER      UINT64_MAX
#define NAME_BYTES 24

#define COUNT_OF(array) (sizeof(array) / sizeof((array)[0]))

enum direction { UP, DOWN, DIRECTIONS }; /* to the broker, and from it */

enum fault_kind {
#define FAULT(name, victim, inject, text) FAULT_##name,
#include "tests/sim/faults.def"
    FAULT_KINDS
};

enum feature {
#define FEATURE(name, text) FEATURE_##name,
#include "tests/sim/features.def"
    FEATURES
};

enum sim_case {
#define CASE(name, text) CASE_##name,
#include "tests/sim/cases.def"
    CASES,
    FIRST_STEP_CASE = CASE_replayed,
    FIRST_RARE_CASE = CASE_woken_in_snooze
};

#define COUNT_CASE(name, happens) (world.tally.cases[CASE_##name] += (happens) != 0)
#define FEATURE_BIT(name)         (1u << FEATURE_##name)
#define USES(name)                ((world.plan.features & FEATURE_BIT(name)) != 0)

/* Counts of what has happened in one seed or in many, for the summary. */
struct tally {
    uint64_t seeds, virtual_ms, jobs, runs, frames, commits;
    uint64_t faults[FAULT_KINDS], features[FEATURES], cases[CASES];
};

/* Which checks and output a seed runs with. None of them changes the course of the run. */
struct checks {
    bool oracle, model; /* which of the two judges take part */
    bool recounts;      /* check.c counts the core's state again after every event */
    bool traces;
};

/* The parameters of a run, which are chosen at random from its seed. */
struct seed_plan {
    uint32_t faults, features; /* a bit for each fault and feature that is enabled */
    unsigned fault_percent;    /* the share of happenings that are faults */
    unsigned happenings;       /* faults and requests that are left before the calm phase */
    uint64_t pace_ms;          /* the heartbeat; most other times are multiples of it */
    uint64_t job_ms, network_ms, commit_ms; /* the longest that these usually take */
    unsigned workers, clients;
    unsigned names;   /* how many queue names, and how many kinds, are in use */
    uint32_t padding; /* extra bytes in each job's args */
    bool standby;     /* two brokers share the store, as with PostgreSQL */
    bool watched;     /* the feed has a subscriber */
    bool forgets;     /* the history keeps only a few jobs */
    uint64_t lease_ms, restart_grace_ms;
    uint64_t max_silence_ms;                 /* the broker's setting; 0: the lease */
    uint64_t window_bytes, uncommitted_max;  /* as in core_options; 0: the default */
    uint64_t transaction_bytes, census_rows; /* as in store_options */
    uint32_t out_max, due_resident;          /* as in core_options; 0: the default */
    uint64_t bytes_per_pace;                 /* the bandwidth of the slowest link */
    uint32_t large_args, large_results;      /* extra bytes in some jobs, if links are slow */
    bool hides_bytes; /* kernels do not report the bytes that a socket has received */
};

/* A machine's clocks, as offsets from the world's time. */
struct clocks {
    int64_t monotonic_ms, wall_ms;
    uint64_t slept_ms;
};

struct process;

struct program {
    void (*start)(struct process *p);
    /* Returns the time of the next turn that the process wants, by its monotonic clock. */
    uint64_t (*turn)(struct process *p);
    void (*stop)(struct process *p);
};

/* A slot in which one simulated process runs at a time; a restart reuses the slot. This is the
 * first member of each role's own struct. */
struct process {
    const struct program *program;
    char name[NAME_BYTES];
    uint64_t number;  /* unique within the seed; 0: no process runs in this slot */
    uint64_t wake_ms; /* the time of the process's next turn, or of its start */
    uint64_t paused_until_ms;
    bool in_turn;
    unsigned overdue; /* turns in a row after which its deadline had passed */
    struct clocks clocks;
    /* network.c */
    struct connection *connection; /* a peer's connection to the broker */
    struct list inboxes[2];        /* frames by arrival; a broker has one for each side */
    uint64_t slow_until_ms, cut_up_until_ms, cut_down_until_ms, repeats_until_ms;
    struct bottleneck *bottlenecks[DIRECTIONS]; /* NULL: the bandwidth has no limit */
    /* worker.c */
    uint64_t fragile_until_ms; /* until then, the worker crashes on a job that had a lost run */
};

struct world {
    uint64_t seed;
    struct checks checks;
    struct seed_plan plan;
    struct rng rng;
    uint64_t now_ms;
    uint64_t wall_ms;         /* the broker's clock, for the oracle */
    uint64_t faults_until_ms; /* when the last injected fault ceases to have an effect */
    bool calm;                /* no more faults, and no new work */
    bool under_load;          /* progress.c runs its backlog of large jobs */
    uint64_t digest;          /* a hash of all frames and their times, to compare two runs */
    struct tally tally;

    struct process *processes[BROKERS + PEERS + 4]; /* 4: the store, HTTP, links and the driver */
    unsigned process_count;
    uint64_t started;        /* processes so far */
    struct process *running; /* the process whose clocks the product's code reads */
    struct process *brokers[BROKERS], *workers[WORKERS], *clients[CLIENTS], *schedulers[SCHEDULERS];
    struct process *broker; /* the broker that opened the store last */

    struct known_worker known_workers[WORKERS];
    struct oracle *oracle; /* NULL if the oracle takes no part */
    struct model *model;   /* NULL if the model takes no part */
};

extern struct world world;

/* These macros call a function of the oracle or the model, unless that judge takes no part. */
#define ORACLE(function, ...)                                                                      \
    (world.oracle ? oracle_##function(world.oracle, __VA_ARGS__) : (void)0)
#define MODEL(function, ...) (world.model ? model_##function(world.model, __VA_ARGS__) : (void)0)

/* ---- random numbers ---- */

static inline uint64_t random_below(uint64_t limit)
{
    return rng_below(&world.rng, limit);
}

static inline unsigned random_index(size_t count)
{
    return (unsigned)random_below(count);
}

/* Returns true with a probability of `percent` in 100. */
static inline bool chance(unsigned percent)
{
    return random_below(100) < percent;
}

/* Returns a random duration of up to `most_ms`. Short ones are more likely. */
static inline uint64_t random_ms(uint64_t most_ms)
{
    return random_below((most_ms >> (chance(50) ? 0 : random_below(8))) + 1);
}

/* Returns a random duration of up to about one round trip to the broker, so that two requests this
 * far apart may end up in the same commit. */
static inline uint64_t random_round_trip_ms(void)
{
    return 1 + random_ms(2 * (world.plan.network_ms + world.plan.commit_ms) + 5);
}

/* Returns `large_bytes` for the args or result of some jobs, and 0 for the others. */
static inline uint32_t random_padding(uint32_t large_bytes)
{
    return large_bytes && (world.under_load || chance(15)) ? large_bytes : 0;
}

/* Returns a max silence for the broker or a worker, which may be below the lease, or 0 for none. */
static inline uint32_t random_max_silence_ms(void)
{
    uint64_t most_ms = min_u64(6 * world.plan.lease_ms, MAX_SILENCE_MAX_MS);
    return USES(max_silence) && chance(60) ? (uint32_t)random_below(most_ms) : 0;
}

/* ---- world.c ---- */

/* Prints the seed and the promise that was broken, and exits with status 1. */
_Noreturn void fail_seed(const char *judge, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
/* Returns zeroed memory, never NULL: the seed fails if there is none. */
void *calloc_or_fail(size_t bytes);

/* Adds the slot `p` to the world, with its program and name. Nothing runs in it before
 * process_start_after(). */
struct process *world_add_process(struct process *p, const struct program *program,
                                  const char *name, unsigned index);
/* Runs the processes' turns until the world's time is `until_ms`. A process may call this within
 * its own turn, and is then blocked while the others run. */
void world_run_until(uint64_t until_ms);
/* Notes that a fault lasts for the next `ms`, and returns the time at which it ends. */
uint64_t world_extend_fault_time(uint64_t ms);

/* A `start` or `stop` function for programs that need none. */
void process_noop(struct process *p);
void process_start_after(struct process *p, uint64_t after_ms);
void process_stop(struct process *p);
void process_wake(struct process *p, uint64_t at_ms);
/* Makes `p` the running process, whose clocks the product's code reads. Returns the previous
 * one. */
struct process *process_switch_to(struct process *p);

static inline bool process_is_paused(const struct process *p)
{
    return world.now_ms < p->paused_until_ms;
}

static inline bool process_is_awake(const struct process *p)
{
    return p->number && !process_is_paused(p);
}

static inline uint64_t process_now_ms(const struct process *p)
{
    return world.now_ms + (uint64_t)p->clocks.monotonic_ms;
}

static inline uint64_t process_wall_ms(const struct process *p)
{
    return world.now_ms + (uint64_t)p->clocks.wall_ms;
}

#endif
