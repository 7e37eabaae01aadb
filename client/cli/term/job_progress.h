/* job_progress.h: the progress of a job as text. */
#ifndef CLIENT_CLI_TERM_JOB_PROGRESS_H
#define CLIENT_CLI_TERM_JOB_PROGRESS_H

#include <jansson.h>
#include <stddef.h>
#include <stdint.h>

#define JOB_PROGRESS_TEXT_BYTES 400

/* Formats the progress in a job's map, as in "[######........] 42 % 420/1000, about 3m20s left
 * rows". The text is empty if the run has reported no progress. `now_ms` is Unix time. */
void job_progress_format(const json_t *job, uint64_t now_ms, char text[JOB_PROGRESS_TEXT_BYTES]);
/* Returns the age of the time under `key`, or 0 if it is invalid, or in the future by this
 * machine's clock. */
uint64_t job_ms_since(const json_t *object, const char *key, uint64_t now_ms);

#endif
