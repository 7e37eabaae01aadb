/* scheduler.h: `muster scheduler`: runs all schedules of a broker, and keeps those of a file equal
 * to it. */
#ifndef CLIENT_SCHEDULER_SCHEDULER_H
#define CLIENT_SCHEDULER_SCHEDULER_H

#include "muster/client.h"

struct scheduler_options {
    const char *broker; /* as given on the command line, for messages */
    const char *file;   /* NULL: only run what the broker has */
    const char *source; /* source of the file's schedules; not NULL with a file */
    bool optional;      /* treat a missing or empty file as having no schedules */
    bool force;         /* the file applies at once, even if it is an earlier version */
};

enum scheduler_end {
    SCHEDULER_STOPPED, /* by a signal */
    SCHEDULER_REFUSED, /* the file has errors, or names of another source; this was reported */
    SCHEDULER_FAILED   /* *ret_error: it cannot continue; this was reported, too */
};

/* Runs until a signal says stop; signal_fd is from signals_open_fd(). */
enum scheduler_end scheduler_run(muster_client_t *client, int signal_fd,
                                 const struct scheduler_options *options, int *ret_error);

#endif
