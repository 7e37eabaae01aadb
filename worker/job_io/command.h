/* command.h: a command of the worker, from --exec or --serve, and log messages about it. */
#ifndef WORKER_JOB_IO_COMMAND_H
#define WORKER_JOB_IO_COMMAND_H

#include <stdatomic.h>

#include "worker/lib/handler/job.h"
#include "worker/process/supervisor.h"

/* Time between SIGTERM and SIGKILL. */
struct command_grace {
    uint32_t timeout_ms; /* the job exceeded run_timeout, or runs elsewhere */
    uint32_t cancel_ms;  /* the job was cancelled */
    uint32_t drain_ms;   /* the worker is stopping */
};

#define COMMAND_GRACE_DEFAULT ((struct command_grace){5000, 10000, 2000})

/* What all commands of a worker share. The callbacks may be called in any thread. */
struct command_host {
    const struct supervisor *supervisor;
    struct command_grace grace;
    void (*on_log)(void *user, bool trouble, const char *text);
    /* The supervisor has died, so nothing ensures any more that commands end completely. The worker
     * must stop. */
    void (*on_orphaned)(void *user);
    bool (*is_stopping)(void *user); /* whether the worker has received a signal to stop */
    void *user;
};

struct command {
    const struct command_host *host;
    const char *option;              /* such as "--exec" */
    const char *kind;                /* the first kind that uses the command; NULL: --app */
    const char *text;                /* passed to the shell */
    size_t number;                   /* the index in the supervisor's list of commands */
    bool no_stdin;                   /* the setting no-stdin */
    atomic_uint failures;            /* failed starts since the last successful one */
    atomic_bool is_broken;           /* the command cannot be started, and this was logged */
    _Atomic uint64_t no_room_log_ms; /* no lack of room is logged before this */
    _Atomic uint64_t minute_ms;      /* when the current minute of failed attempts began */
    atomic_uint attempts_failed;     /* in this minute */
};

/* Returns the time between SIGTERM and SIGKILL for this reason to stop. */
uint64_t command_stop_grace_ms(const struct command *c, enum job_stop stop);

/* Logs the command's option and text, directly followed by this message. */
void command_log(const struct command *c, bool trouble, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
/* Counts a failed start. If the failure is `final`, or one of several in a row, the command counts
 * as broken until it starts again, which is logged once. */
void command_count_start_failure(struct command *c, bool final, const char *why);
/* Resets the count of failed starts, and logs it if the command was broken. */
void command_on_started(struct command *c);
/* Logs, at most once a minute, that a job went back to the broker because this machine cannot start
 * another process now. */
void command_log_out_of_resources(struct command *c, const char *why);

/* Logs the attempt if it has failed. Beyond ten in a minute, failed attempts are only counted. */
void command_log_if_attempt_failed(struct command *c, const struct job *job);
/* Logs how many attempts have failed without a line of their own. */
void command_log_suppressed_failures(struct command *c);

#endif
