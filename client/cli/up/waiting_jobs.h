/* waiting_jobs.h: finds jobs whose kind no worker runs, for `muster dev`. */
#ifndef CLIENT_CLI_UP_WAITING_JOBS_H
#define CLIENT_CLI_UP_WAITING_JOBS_H

#include <jansson.h>

#include "client/cli/cli.h"

/* Zeroed at first. A round is one pass through the ready jobs. */
struct waiting_jobs {
    json_t *previous, *current; /* {"QUEUE KIND": in how many rounds in a row it was found} */
    uint64_t after;             /* where the current round continues */
};

/* `job` is a job's map, borrowed for the call. */
typedef void waiting_job_fn(void *user, struct slice job);

/* Call it about once a second. For each queue and kind it reports one job, and no other until none
 * of them waits any more. If the broker does not answer, it reports nothing. */
void waiting_jobs_look(struct waiting_jobs *w, const struct cli *cli, waiting_job_fn *report,
                       void *user);
void waiting_jobs_fini(struct waiting_jobs *w);

#endif
