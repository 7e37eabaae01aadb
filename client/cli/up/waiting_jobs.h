/* waiting_jobs.h: finds the kinds whose jobs wait because no worker runs them. */
#ifndef CLIENT_CLI_UP_WAITING_JOBS_H
#define CLIENT_CLI_UP_WAITING_JOBS_H

#include <jansson.h>

#include "client/cli/cli.h"

#define JOB_LINES_READY "muster jobs: ready\n" /* from then on, no job is missed */

/* For printf, with the kind and the queue. */
#define WAITING_JOBS_FORMAT                                                                        \
    "%s: no worker runs this kind in queue %s; check the kind and the queue, or add a handler"

struct waiting_jobs {
    bool expects_worker; /* one is being started, so nothing is reported until any is connected */
    json_t *looks; /* {"QUEUE KIND": in how many looks in a row it was found}; NULL at first */
};

typedef void waiting_jobs_fn(void *user, const char *queue, const char *kind);

/* Call it about once a second. It reports each queue and kind once, and not again until none of its
 * jobs has waited in between. If the broker does not answer, it reports nothing. */
void waiting_jobs_look(struct waiting_jobs *w, const struct cli *cli, waiting_jobs_fn *report,
                       void *user);
void waiting_jobs_fini(struct waiting_jobs *w);

/* The part of `muster up` that logs them. Runs until the process is killed, or returns an exit
 * status. */
int waiting_jobs_run(struct cli *cli, bool expects_worker);

#endif
