/* up.h: the state of `muster up` and `muster dev`: one thread that keeps the programs running. */
#ifndef CLIENT_CLI_UP_UP_H
#define CLIENT_CLI_UP_UP_H

#include <stdatomic.h>
#include <string.h>
#include <sys/types.h>

#include "client/cli/cli.h"
#include "client/cli/up/config_file.h"
#include "client/cli/up/relay.h"
#include "client/cli/up/source_watch.h"
#include "client/scheduler/file_watch.h"
#include "client/web/auth/tokens.h"
#include "proto/base/os/signals.h"

#define ADDRESS_BYTES 400

struct up_options {
    const char *config, *data, *listen, *app_listen, *slots, *processes, *max_memory;
    struct option_texts queues, queue_slots;
};

/* In the order in which they start. They stop in the opposite one. */
enum part_id {
    PART_BROKER,
    PART_DEFAULTS, /* sets them, and exits */
    PART_LIMITS,   /* the same */
    PART_WEB,
    PART_JOB_LINES, /* for up, only about jobs without a worker */
    PART_ALERTS,
    PART_SCHEDULER,
    PART_WORKER,
    PART_COUNT
};

enum part_state {
    PART_DUE, /* starts at due_ms, if it is wanted */
    PART_STARTING,
    PART_READY,
    PART_STOPPING, /* it gets the next signal at due_ms */
    PART_IDLE      /* it has done its work, or waits for better settings */
};

#define FAILED_START_LINES 200

/* What an application has printed before it first failed to start. */
struct failed_start {
    uint64_t hashes[FAILED_START_LINES];
    size_t count;
    bool over; /* the worker has reported it */
};

struct part {
    enum part_state state;
    pid_t pid; /* 0: no process */
    uint64_t started_ms, due_ms;
    uint64_t backoff_ms;
    bool proven;           /* it has worked with its current settings */
    bool hurried;          /* it has been asked to stop more than once */
    struct relay out, err; /* `err` only for dev */
};

enum broker_socket { SOCKET_FRONTEND, SOCKET_BACKEND, SOCKET_FEED, SOCKET_COUNT };

struct up {
    struct cli *cli;
    const struct up_options *options;
    bool dev;
    char *app; /* the worker's --app, or NULL */
    struct config_file config;
    char *data; /* absolute */
    int lock_fd;
    /* From the ready lines, "" before. A part that starts again gets the same ports. */
    char endpoints[SOCKET_COUNT][ADDRESS_BYTES], listen[ADDRESS_BYTES], url[ADDRESS_BYTES];
    struct part parts[PART_COUNT];
    enum part_id stop_from; /* this part and all later ones are to stop; PART_COUNT: none */
    bool announced;         /* the ready line was printed */
    bool quitting;
    uint64_t signalled_ms;
    struct sigterm_senders sigterms;
    int status; /* exit status */
    /* Other hosts can reach web, and no `tokens` are set: it uses those in the data directory. */
    bool own_tokens;
    char token[TOKEN_TEXT_BYTES]; /* "": none is needed, or its file was deleted */
    /* only for dev: */
    char channel[ADDRESS_BYTES]; /* where the worker listens, as HOST:PORT; "" before */
    bool config_broken;
    struct file_watch config_watch;
    uint64_t config_look_ms;
    struct source_watch sources;
    struct failed_start failed_start;
    atomic_bool *code_broken; /* its last start failed; shared with PART_JOB_LINES */
};

static inline const char *up_name(const struct up *up)
{
    return up->dev ? "dev" : "up";
}

/* Whether the part only hands a section to the broker. */
static inline bool part_runs_once(enum part_id id)
{
    return id == PART_DEFAULTS || id == PART_LIMITS;
}

static inline bool begins(const char *text, const char *start)
{
    return strncmp(text, start, strlen(start)) == 0;
}

#endif
