/* waiting_jobs.h: finds the kinds whose jobs wait because no worker runs them. */
#ifndef CLIENT_CLI_UP_WAITING_JOBS_H
#define CLIENT_CLI_UP_WAITING_JOBS_H

#include <jansson.h>

#include "client/cli/cli.h"

#define JOB_LINES_READY "muster jobs: ready\n" /* after this line, no job is missed */

/* For printf, with the kind and the queue. */
#define WAITING_JOBS_FORMAT                                                                        \
    "%s: no worker runs this kind in queue %s; check the kind and the queue, or add a handler"

struct waiting_jobs {
    bool expects_worker; /* a worker is starting, so nothing is reported until one is connected */
    json_t *
        poll_counts; /* {"QUEUE KIND": in how many polls in a row its jobs waited}; NULL at first */
};

typedef void waiting_jobs_fn(void *user, const char *queue, const char *kind);

/* Call this about once a second. It reports each queue and kind once, and again only after a poll
 * in which none of its jobs waited. If the broker does not answer, it reports nothing. */
void waiting_jobs_report_unserved_kinds(struct waiting_jobs *w, const struct cli *cli,
                                        waiting_jobs_fn *report, void *user);
void waiting_jobs_fini(struct waiting_jobs *w);

/* The part of `muster up` that logs jobs without a worker. It runs until the process is killed, or
 * returns an exit status. */
int waiting_jobs_poll_forever(struct cli *cli, bool expects_worker);

#endif
