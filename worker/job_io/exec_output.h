/* exec_output.h: a command's captured output. A failed attempt has no result, so its
 * standard output goes into the log. */
#ifndef WORKER_JOB_IO_EXEC_OUTPUT_H
#define WORKER_JOB_IO_EXEC_OUTPUT_H

#include <muster/worker.h>

#include "worker/job_io/capture.h"

struct exec_output {
    struct capture head; /* the start of standard output, as much as a result may have */
    struct capture tail; /* the end of standard output */
    struct capture log;  /* the end of standard error */
};

/* Adds the standard output to `text`, except for JSON. JSON may contain secrets, which the `hide`
 * setting masks in a result, but not in a log or an error. */
void exec_output_collect_text(const struct exec_output *output, struct capture *text);
/* Stores standard output (`text`) and then standard error (`log`) as the run's log. If they do not
 * both fit, the oldest output is dropped, but each stream is guaranteed half of the space. */
void exec_output_store_log(muster_run_t *run, const struct capture *text,
                           const struct capture *log);

#endif
