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

enum step_case {
#define CASE(name, text) CASE_##name,
#include "tests/sim/cases.def"
    CASES,
    FIRST_RARE_CASE = CASE_woken_in_snooze
};

#define COUNT_CASE(name, happens) (world.tally.cases[CASE_##name] += (happens) != 0)
#define FEATURE_BIT(name)         (1u << FEATURE_##name)
#define USES(name)                ((world.plan.features & FEATURE_BIT(name)) != 0)

/* What has happened, in one seed or in many. */
struct tally {
    uint64_t seeds, virtual_ms, jobs, runs, frames, commits;
    uint64_t faults[FAULT_KINDS], features[FEATURES], cases[CASES];
};

/* How a seed is looked at. None of this changes its run. */
struct scrutiny {
    bool oracle, model; /* who judges */
    bool recounts;      /* check.c counts the core's state again after every event */
    bool traces;
};

/* What a seed has chosen. */
struct seed_plan {
    uint32_t faults, features; /* a bit for each */
    unsigned fault_percent;    /* of all that happens */
    unsigned happenings;       /* until the calm */
    uint64_t pace_ms;          /* the heartbeat; most other times are multiples of it */
    uint64_t job_ms, network_ms, commit_ms; /* the longest that these usually take */
    unsigned workers, clients;
    unsigned names;   /* of queues, and of kinds */
    uint32_t padding; /* bytes that args are longer by */
    bool standby;     /* the store is shared, as a database is */
    bool watched;     /* somebody follows the feed */
    bool forgets;     /* the history keeps only a few jobs */
    uint64_t lease_ms, restart_grace_ms;
    uint64_t window_bytes, uncommitted_max; /* as in core_options; 0: the default */
    uint32_t out_max, due_resident;         /* the same */
};

/* A machine's clocks, as distances from the world's time. */
struct clocks {
    int64_t monotonic_ms, wall_ms;
    uint64_t slept_ms;
};

struct process;

struct program {
    void (*start)(struct process *p);
    /* Returns when it wants the next turn, by its monotonic clock. */
    uint64_t (*turn)(struct process *p);
    void (*stop)(struct process *p);
};

/* A place for one process after the other. It is the first member of each role's own struct. */
struct process {
    const struct program *program;
    char name[NAME_BYTES];
    uint64_t number;  /* no other process of the seed has it; 0: none runs here */
    uint64_t wake_ms; /* of its next turn, or of its start */
    uint64_t paused_until_ms;
    bool in_turn;
    unsigned overdue; /* turns in a row after which its deadline had passed */
    struct clocks clocks;
    /* network.c */
    struct connection *connection; /* of a peer */
    struct list inboxes[2];        /* frames by arrival; a broker has one for each side */
    uint64_t slow_until_ms, cut_up_until_ms, cut_down_until_ms, repeats_until_ms;
    /* worker.c */
    uint64_t fragile_until_ms; /* it crashes when it begins a job that another has had */
};

struct world {
    uint64_t seed;
    struct scrutiny scrutiny;
    struct seed_plan plan;
    struct rng rng;
    uint64_t now_ms;
    uint64_t wall_ms;          /* the broker's clock, for the oracle */
    uint64_t trouble_until_ms; /* until then, some fault has an effect */
    bool calm;                 /* no more faults, and no new work */
    uint64_t digest;           /* of all frames and their times */
    struct tally tally;

    struct process *processes[BROKERS + PEERS + 3]; /* with the store, HTTP, and fate */
    unsigned process_count;
    uint64_t started;        /* processes so far */
    struct process *running; /* whose clocks the product reads */
    struct process *brokers[BROKERS], *workers[WORKERS], *clients[CLIENTS], *schedulers[SCHEDULERS];
    struct process *broker; /* the last one that has opened the store */

    struct known_worker known_workers[WORKERS];
    struct oracle *oracle; /* NULL: it does not judge */
    struct model *model;   /* the same */
};

extern struct world world;

/* Calls a function of a judge, if that takes part. */
#define ORACLE(function, ...)                                                                      \
    (world.oracle ? oracle_##function(world.oracle, __VA_ARGS__) : (void)0)
#define MODEL(function, ...) (world.model ? model_##function(world.model, __VA_ARGS__) : (void)0)

/* ---- dice ---- */

static inline uint64_t below(uint64_t limit)
{
    return rng_below(&world.rng, limit);
}

static inline unsigned one_of(size_t count)
{
    return (unsigned)below(count);
}

static inline bool chance(unsigned percent)
{
    return below(100) < percent;
}

/* A time up to `most_ms`, and more often a short one. */
static inline uint64_t some_ms(uint64_t most_ms)
{
    return below((most_ms >> (chance(50) ? 0 : below(8))) + 1);
}

/* A time in which a frame is answered, or less: things this far apart may meet in a commit. */
static inline uint64_t some_moment_ms(void)
{
    return 1 + some_ms(2 * (world.plan.network_ms + world.plan.commit_ms) + 5);
}

/* ---- world.c ---- */

/* Says which promise is broken, and ends the program with status 1. */
_Noreturn void violated(const char *judge, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
/* Zeroed; never NULL. */
void *allocate(size_t bytes);

/* Gives the place its program and name. Nothing runs there before process_start(). */
struct process *world_add(struct process *p, const struct program *program, const char *name,
                          unsigned index);
/* Lets the processes take their turns. May be called within a turn, which then waits. */
void world_run(uint64_t until_ms);
/* Notes that a fault lasts so long, and returns when it ends. */
uint64_t world_trouble(uint64_t ms);

/* For a program's `start` and `stop`. */
void process_does_nothing(struct process *p);
void process_start(struct process *p, uint64_t after_ms);
void process_stop(struct process *p);
void process_wake(struct process *p, uint64_t at_ms);
/* Lets the product read the clocks of `p`, and returns whose they were before. */
struct process *process_enter(struct process *p);

static inline bool process_paused(const struct process *p)
{
    return world.now_ms < p->paused_until_ms;
}

static inline bool process_awake(const struct process *p)
{
    return p->number && !process_paused(p);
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
