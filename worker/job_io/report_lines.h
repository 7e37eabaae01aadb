/* report_lines.h: reads what a running command reports, on descriptor 3 (exec.c) or between its
 * answers (serve.c), as described in docs/reference/exec.md. Invalid lines do not harm the job: its
 * log immediately says what was expected, once per rule. */
#ifndef WORKER_JOB_IO_REPORT_LINES_H
#define WORKER_JOB_IO_REPORT_LINES_H

#include <muster/worker.h>

#include "worker/job_io/capture.h"
#include "worker/job_io/serve_line.h"
#include "worker/lib/handler/report.h"
#include "worker/lib/handler/run.h"

struct report_lines {
    muster_run_t *run;
    struct capture *log; /* of the job */
    struct buf line;     /* a line whose newline has not arrived yet */
    bool skipping;       /* that line is too long, so its rest is skipped */
    struct buf scratch;
    struct progress last;                       /* the previous progress; all 0: none */
    struct snooze snooze;                       /* applies if the command exits with 75 */
    const char *broken_rules[CAPTURE_WARNINGS]; /* the rules that the log has warned about */
    struct buf warnings;                        /* one line for each of those rules */
};

/* Allocates nothing, so commands that report nothing cost nothing. */
void report_lines_init(struct report_lines *lines, muster_run_t *run, struct capture *log);
void report_lines_fini(struct report_lines *lines);

/* Handles bytes from descriptor 3. */
void report_lines_feed(struct report_lines *lines, struct slice bytes);
/* Handles a last line that has no newline. Call this when the command's output has ended. */
void report_lines_flush_last(struct report_lines *lines);
/* Applies the progress and checkpoint of a parsed line if it has this job's ID, and warns
 * otherwise. `line` is quoted in that warning. */
void report_lines_apply_if_same_job(struct report_lines *lines, const struct serve_answer *answer,
                                    struct slice line);
/* Applies the progress and checkpoint of a parsed line that is known to be for this job. */
void report_lines_apply_progress_checkpoint(struct report_lines *lines,
                                            const struct serve_answer *answer);
/* Adds warnings to the log again if later output has pushed them out. Call this before the job's
 * log is stored. */
void report_lines_repeat_warnings(const struct report_lines *lines);

#endif
