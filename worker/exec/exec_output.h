/* exec_output.h: what a command has written, and the log that is made of it. A failed attempt has
 * no result, so its standard output goes into the log. */
#ifndef WORKER_EXEC_EXEC_OUTPUT_H
#define WORKER_EXEC_EXEC_OUTPUT_H

#include <muster/worker.h>

#include "worker/exec/capture.h"

struct exec_output {
    struct capture head; /* the start of standard output, as much as a result may have */
    struct capture tail; /* the end of standard output */
    struct capture log;  /* the end of standard error */
};

/* Adds the standard output to `text`, except for JSON. That may contain secrets, which the `hide`
 * setting masks in a result, but not in a log or an error. */
void exec_output_collect_text(const struct exec_output *output, struct capture *text);
/* Sets the run's log to the end of `text`, followed by the end of `log`. If there is no room for
 * both, each may use at least half. */
void exec_output_store_log(muster_run_t *run, const struct capture *text,
                           const struct capture *log);

#endif
