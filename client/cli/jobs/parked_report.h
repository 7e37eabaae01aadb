/* parked_report.h: after a wait for many jobs, tells which inputs were parked, and by whom. These
 * are hints: if the broker does not answer, they are left out. */
#ifndef CLIENT_CLI_JOBS_PARKED_REPORT_H
#define CLIENT_CLI_JOBS_PARKED_REPORT_H

#include "client/cli/cli.h"

#define PARKED_REPORT_SAMPLE 100 /* only this many of the parked jobs are examined */

/* How many of the awaited jobs ended in each way. */
struct parked_totals {
    uint64_t parked, completed;
};

/* Names the workers that seem to be at fault. `ids` has the first of the parked jobs, up to
 * PARKED_REPORT_SAMPLE. */
void parked_report_jobs(const struct cli *cli, const uint64_t *ids, struct parked_totals totals);
/* The same for a batch, after a line for each of its first parked jobs. */
void parked_report_batch(const struct cli *cli, const char *name, struct parked_totals totals);

#endif
