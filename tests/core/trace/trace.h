/* trace.h: a trace is a script of events for one core, with the output that is expected for each.
 * ../README.md describes the language. */
#ifndef TESTS_CORE_TRACE_TRACE_H
#define TESTS_CORE_TRACE_TRACE_H

#include <stdio.h>

#include "proto/base/buf.h"
#include "tests/lib/events.h"
#include "tests/lib/harness.h"

#define TRACE_WORDS    64
#define TRACE_PEERS    16
#define TRACE_JOBS     4096
#define NAME_BYTES     32
#define PEER_PATTERNS  8
#define TRACE_FIRES    64  /* FIREs that await their reply */
#define TRACE_FIRED    600 /* nominal times in one FIRE */
#define TRACE_THROUGHS 256

/* A command, split at its blanks into words and key=value options. */
struct command {
    char text[4096];
    char *words[TRACE_WORDS];
    uint32_t count;
};

struct peer { /* a worker or a client */
    char name[NAME_BYTES];
    uint8_t session[SESSION_ID_BYTES];
    route_t route;
    struct access access; /* the rights of the peer's key; owner 0: it has no key */
    struct slice pattern_slices[PEER_PATTERNS];
    char patterns[64];
    uint64_t hello, number; /* of the last HELLO; of the last RESULTS or SUBMIT */
    /* What a worker announces in HELLO. The values stay until a command changes them. */
    uint32_t slots, checkpoints;
    char queues[256], kinds[256], weights[64], queue_slots[64];
    bool strict, draining, full;
    /* what a scheduler knows of all schedules */
    uint64_t epoch, revision;
};

struct named_job {
    char name[NAME_BYTES];
    uint64_t id; /* 0: not known yet */
    bool stored;
    uint32_t run; /* the last one seen in JOBS */
};

struct fired { /* a FIRE that is to be answered */
    uint64_t request;
    struct peer *peer;
    uint32_t count;
    char names[TRACE_FIRED][NAME_BYTES];
};

struct through { /* up to when a schedule has verdicts, as last reported to a peer */
    const struct peer *peer;
    char name[NAME_BYTES];
    uint64_t ms;
};

struct trace {
    const char *file;
    unsigned line;
    unsigned wrong; /* commands with other answers than expected */
    struct harness h;
    bool repeats;          /* a repeated run of the script, which skips core_check() */
    bool settles;          /* all commits are finished after each command */
    uint32_t refuse;       /* how many more SUBMITs and verdicts the store will refuse */
    bool refusing;         /* the store says with each commit that it has no room */
    uint64_t parked_bytes; /* room for parked jobs in the store; 0: enough */
    route_t last_route;
    struct peer peers[TRACE_PEERS];
    uint32_t peer_count;
    struct named_job jobs[TRACE_JOBS];
    uint32_t job_count;
    uint64_t last_request;
    struct fired fires[TRACE_FIRES];
    struct through throughs[TRACE_THROUGHS];
    uint32_t through_count;
    struct buf out; /* the core's output since the command began */
};

/* Prints the message with the script's file and line, and exits with status 2. */
_Noreturn void trace_fail(const struct trace *t, const char *format, ...)
    __attribute__((format(printf, 2, 3)));

/* trace.c: `check` gets the output of each command, and returns false to end the script. */
typedef bool trace_check_fn(struct trace *t, struct slice output, struct slice expected);
void trace_run_script(struct trace *t, FILE *file, trace_check_fn *check);

/* trace_failures.c: runs the script many times with injected failures. Returns the number of rounds
 * in which the broker misbehaved. */
unsigned trace_sweep_failures(struct trace *t, FILE *file);
/* The harness calls this when the broker stops with an error. Only injected failures are
 * allowed. */
void trace_fail_unless_injected(void *ctx, int error, const char *why);

/* trace_words.c */
void command_parse(struct trace *t, struct command *c, const char *line);
/* The value of key=value, or NULL. */
const char *command_option(const struct command *c, const char *key);
bool command_has_word(const struct command *c, const char *word);
uint64_t command_number_option(const struct trace *t, const struct command *c, const char *key,
                               uint64_t otherwise);
uint64_t command_duration_option(const struct trace *t, const struct command *c, const char *key,
                                 uint64_t otherwise);
/* The n-th word that is no option, from 0; ends the program when there are fewer. */
const char *command_argument(const struct trace *t, const struct command *c, uint32_t n);
uint32_t command_argument_count(const struct command *c);
uint64_t trace_parse_number(const struct trace *t, const char *text);
uint64_t trace_parse_duration(const struct trace *t, const char *text);
/* Splits "a,b,c" in place, and returns the number of items. */
uint32_t trace_split_list(char *text, char **items, uint32_t max);

/* trace_names.c */
struct peer *trace_find_or_add_peer(struct trace *t, const char *name);
struct peer *trace_peer_on_route(struct trace *t, route_t route);
struct named_job *trace_find_or_add_job(struct trace *t, const char *name);
/* Parses "A" or "A.2". Returns the job's ID, and gives the run, by default the last one seen. */
uint64_t trace_parse_id_and_run(struct trace *t, const char *text, uint32_t *ret_run);
/* A script's job names get their IDs when a batch is sealed. They lose them if the submit is
 * refused, or lost in a crash. */
void trace_assign_ids(struct trace *t, const struct batch *b);
void trace_confirm_ids(struct trace *t, const struct batch *b);
void trace_drop_unstored_ids(struct trace *t);
struct namer trace_namer(struct trace *t);

/* trace_peers.c, trace_schedules.c, trace_broker.c: each runs the command if it is one of that
 * file's, and otherwise returns false. */
bool trace_run_peer_command(struct trace *t, const struct command *c);
bool trace_run_schedule_command(struct trace *t, const struct command *c);
bool trace_run_broker_command(struct trace *t, const struct command *c);
/* Remembers what a reply about schedules has reported, as defaults for the peer's later
 * commands. */
void trace_on_schedule_reply(struct trace *t, const struct action *a);
extern const struct harness_hooks trace_hooks;
void trace_boot(struct trace *t, const struct core_options *options);

#endif
