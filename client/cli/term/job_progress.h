/* job_progress.h: the progress of a job as text. */
#ifndef CLIENT_CLI_TERM_JOB_PROGRESS_H
#define CLIENT_CLI_TERM_JOB_PROGRESS_H

#include <jansson.h>
#include <stddef.h>
#include <stdint.h>

#define JOB_PROGRESS_TEXT_BYTES 400

/* "[######........] 42 %  420/1000, about 3m20s left  rows" from a job's map. The age of the latest
 * report depends on this machine's clock. "" if its run has not reported any. */
void job_progress_text(const json_t *job, uint64_t now_ms, char text[JOB_PROGRESS_TEXT_BYTES]);

#endif
