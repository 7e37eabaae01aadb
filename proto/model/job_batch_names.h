/* job_batch_names.h: the names in the options `batch` and `after`, and why a batch refuses a job.
 */
#ifndef PROTO_MODEL_JOB_BATCH_NAMES_H
#define PROTO_MODEL_JOB_BATCH_NAMES_H

#include "proto/base/err.h"
#include "proto/base/text/text.h"
#include "proto/model/job_state.h"

#define AFTER_NAMES_MAX       32
#define AFTER_MAX_BYTES       (AFTER_NAMES_MAX * (NAME_MAX_BYTES + 1) - 1) /* with commas between */
#define AFTER_TOO_MANY        "more than 32 batches; put their jobs into one batch"
#define JOB_BATCH_SHOWN_BYTES 140 /* the most bytes of a name or list that a message quotes */
#define JOB_BATCH_WHY_SIZE    400

/* Removes the first name from a comma-separated list, and returns it. */
struct slice job_batch_names_shift(struct slice *names);
uint32_t job_batch_names_count(struct slice names);
bool job_batch_names_contain(struct slice names, struct slice name);

/* These check a value of the option `batch`, and one of `after`. They return 0, or MUSTER_EINVAL
 * with the reason. */
int job_batch_name_check(struct slice name, char why[JOB_BATCH_WHY_SIZE]) MUSTER_MUSTCHECK;
int job_batch_names_check(struct slice names, char why[JOB_BATCH_WHY_SIZE]) MUSTER_MUSTCHECK;

/* Returns the error for a job with these options that a batch has refused, with a sentence that
 * says what to do; 0 for other outcomes. */
int job_batch_explain_refusal(enum submit_outcome outcome, struct slice batch, struct slice after,
                              uint64_t expect, char why[JOB_BATCH_WHY_SIZE]);

#endif
