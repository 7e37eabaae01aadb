/* command.h: a command of the worker, from --exec or --serve, and log messages about it. */
#ifndef WORKER_EXEC_COMMAND_H
#define WORKER_EXEC_COMMAND_H

#include <stdatomic.h>

#include "worker/lib/handler/job.h"
#include "worker/process/supervisor.h"

/* Time between SIGTERM and SIGKILL. */
struct command_grace {
    uint32_t timeout_ms; /* it exceeded run_timeout, or the job runs elsewhere */
    uint32_t cancel_ms;  /* the job was cancelled */
    uint32_t drain_ms;   /* the worker is stopping */
};

#define COMMAND_GRACE_DEFAULT ((struct command_grace){5000, 10000, 2000})

/* Shared by all commands of a worker. The functions may be called in any thread. */
struct command_host {
    const struct supervisor *supervisor;
    struct command_grace grace;
    void (*on_log)(void *user, bool trouble, const char *text);
    /* The supervisor has died, so nothing ensures any more that commands end completely. The worker
     * must stop. */
    void (*on_orphaned)(void *user);
    void *user;
};

struct command {
    const struct command_host *host;
    const char *option;          /* such as "--exec" */
    const char *kind;            /* the first kind that uses it; NULL: --app */
    const char *text;            /* passed to the shell */
    size_t number;               /* its index at the supervisor */
    atomic_uint failures;        /* failed starts since it last worked */
    atomic_bool is_broken;       /* it cannot be started here, and this was logged */
    _Atomic uint64_t put_off_ms; /* from when a lack of room is logged again */
    _Atomic uint64_t minute_ms;  /* when the current minute of failed attempts began */
    atomic_uint attempts_failed; /* in this minute */
};

/* Returns the time between SIGTERM and SIGKILL for this reason to stop. */
uint64_t command_grace_ms(const struct command *c, enum job_stop stop);

/* Logs a message about it. */
void command_say(const struct command *c, bool trouble, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
/* A start has failed. If that is `final`, or has happened several times in a row, the command
 * counts as broken until it works, which is logged once. */
void command_failed(struct command *c, bool final, const char *why);
void command_works(struct command *c);
/* Logs, at most once a minute, that a job went back to the broker because this machine cannot start
 * another process now. */
void command_put_off(struct command *c, const char *why);

/* An attempt is over. If it failed, that is logged, for at most ten attempts per minute; the others
 * are counted. */
void command_attempted(struct command *c, const struct job *job);
/* Logs how many attempts have failed without a line of their own. */
void command_sum_up(struct command *c);

#endif
