/* report_lines.h: reads what a running command reports, on descriptor 3 (exec.c) or between its
 * answers (serve.c), as described in docs/exec.md. Invalid lines do not harm the job: its log
 * immediately says what was expected, once per rule. */
#ifndef WORKER_EXEC_REPORT_LINES_H
#define WORKER_EXEC_REPORT_LINES_H

#include <muster/worker.h>

#include "worker/exec/capture.h"
#include "worker/lib/handler/report.h"
#include "worker/lib/handler/run.h"
#include "worker/serve/serve_line.h"

struct report_lines {
    muster_run_t *run;
    struct capture *log; /* of the job */
    struct buf line;     /* an incomplete one */
    bool passing;        /* it is too long, so the rest is skipped */
    struct buf scratch;
    struct progress last;                /* total and done 0: none */
    struct snooze snooze;                /* if the command exits with 75 */
    const char *broken[CAPTURE_REMARKS]; /* rules that were complained about */
    struct buf complaints;               /* one line for each */
};

/* Allocates nothing, so commands that report nothing cost nothing. */
void report_lines_init(struct report_lines *h, muster_run_t *run, struct capture *log);
void report_lines_fini(struct report_lines *h);

/* Handles bytes from descriptor 3. */
void report_lines_read(struct report_lines *h, struct slice bytes);
/* There will be no more. The last line may have no newline. */
void report_lines_end(struct report_lines *h);
/* Handles reports in a JSON object, with or without an answer; `line` is all of it. */
void report_lines_report(struct report_lines *h, const struct serve_answer *said,
                         struct slice line);
/* The same, if it is known that they are this job's. */
void report_lines_take(struct report_lines *h, const struct serve_answer *said);
/* Call this before the job's log is set. Repeats complaints that the log no longer contains because
 * much was logged after them. */
void report_lines_repeat(const struct report_lines *h);

#endif
