/* up.h: the state of `muster up` and `muster dev`. A single thread starts the programs, which are
 * called parts, and keeps them running. */
#ifndef CLIENT_CLI_UP_UP_H
#define CLIENT_CLI_UP_UP_H

#include <stdatomic.h>
#include <string.h>
#include <sys/types.h>

#include "client/cli/cli.h"
#include "client/cli/up/config_file.h"
#include "client/cli/up/relay.h"
#include "client/cli/up/source_watch.h"
#include "client/cli/up/stale_settings.h"
#include "client/scheduler/file_watch.h"
#include "client/web/auth/tokens.h"
#include "proto/base/os/signals.h"

#define UP_ADDRESS_BYTES 400

struct up_options {
    const char *config, *data, *listen, *app_listen, *slots, *processes, *max_memory;
    struct option_texts queues, queue_slots;
    bool standby, only_check;
};

/* The parts in the order in which they start. They stop in the opposite order. */
enum part_id {
    PART_STANDBY, /* answers at web's address while another `muster up` serves */
    PART_BROKER,
    PART_DEFAULTS, /* sets the defaults, and exits */
    PART_LIMITS,   /* sets the limits, and exits */
    PART_WEB,
    PART_JOB_LINES, /* prints job events; under `muster up`, only jobs that have no worker */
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
    bool over; /* the worker has reported the failure, so the list is complete */
};

struct part {
    enum part_state state;
    pid_t pid; /* 0: no process */
    uint64_t started_ms, due_ms;
    uint64_t backoff_ms;
    bool proven;           /* it has worked with its current settings */
    bool hurried;          /* it has been asked to stop more than once */
    bool had_section;      /* muster.yaml had its section at one of its starts */
    struct relay out, err; /* `err` only for dev */
    struct started_settings settings;
};

enum broker_socket { SOCKET_FRONTEND, SOCKET_BACKEND, SOCKET_FEED, SOCKET_COUNT };

struct up {
    struct cli *cli;
    const struct up_options *options;
    bool dev;
    char *app; /* the worker's --app, or NULL */
    struct config_file config;
    char *data;             /* absolute; with --only-check, as it was given, or NULL */
    bool uses_default_data; /* that of `muster up`, which is the same for all projects */
    int lock_fd;
    bool owns_data; /* until then, nothing may be written to the directory */
    bool stood_by;
    const char *tcp_obstacle; /* why the parts cannot tell which user connects over TCP, or NULL */
    int listen_fd;            /* the socket that web takes over from PART_STANDBY, or -1 */
    /* The addresses from the parts' ready lines; "" until then. A restarted part gets the same
     * ports. */
    char endpoints[SOCKET_COUNT][UP_ADDRESS_BYTES], listen[UP_ADDRESS_BYTES], url[UP_ADDRESS_BYTES];
    struct part parts[PART_COUNT];
    enum part_id stop_from; /* this part and all later ones are to stop; PART_COUNT: none */
    bool announced;         /* the ready line was printed */
    bool quitting;
    uint64_t signalled_ms;
    struct sigterm_senders sigterms;
    int status;                   /* exit status */
    bool own_tokens;              /* data_dir_provides_tokens(), at the start */
    char token[TOKEN_TEXT_BYTES]; /* "" if no token is needed, or its file was deleted */
    /* only for dev: */
    char channel[UP_ADDRESS_BYTES]; /* where the worker listens, as HOST:PORT; "" before */
    bool config_broken;
    struct file_watch config_watch;
    uint64_t config_check_ms;
    struct source_watch sources;
    struct failed_start failed_start;
    atomic_bool *code_broken; /* the application's last start failed; shared with PART_JOB_LINES */
};

static inline const char *up_command_name(const struct up *up)
{
    return up->dev ? "dev" : "up";
}

/* Whether the part only sends a section of muster.yaml to the broker, and then exits. */
static inline bool part_runs_once(enum part_id id)
{
    return id == PART_DEFAULTS || id == PART_LIMITS;
}

static inline bool starts_with(const char *text, const char *start)
{
    return strncmp(text, start, strlen(start)) == 0;
}

#endif
