/* job_option.h: the options requested for a job, according to the rows of job_options.def. */
#ifndef CLIENT_LIB_JOB_OPTION_H
#define CLIENT_LIB_JOB_OPTION_H

#include "proto/base/buf.h"
#include "proto/base/err.h"
#include "proto/base/limits.h"
#include "proto/base/text/text.h"
#include "proto/wire/msg.h"
#include "proto/wire/option_fields.h"

#define JOB_OPTION_TEXT_BYTES (AFTER_MAX_BYTES + 1) /* the longest text */
#define JOB_OPTION_WHY_SIZE   JOB_BATCH_WHY_SIZE

/* The flow options: those of groups and unique jobs, then, from JOB_OPTION_BATCHES on, those of
 * batches. JOB_OPTION_FLOW_END is exclusive. A job with any of them goes to the lowest shard. */
#define JOB_OPTION_FLOW     JOB_OPTION_group_key
#define JOB_OPTION_BATCHES  JOB_OPTION_batch
#define JOB_OPTION_FLOW_END JOB_OPTION_on_failure

struct job_value {
    const char *text; /* NULL: it is a number, or not set */
    uint64_t number;  /* for a text, its length */
};

struct job_options {
    struct job_value values[JOB_OPTIONS];
    /* JOB_OPTION_BIT() of options that should have muster's own value instead of a default */
    uint32_t own;
    /* JOB_OPTION_BIT() of those from JOB_OPTION_FLOW to its end that are set; 0 for a plain job */
    uint32_t flow;
};

static inline struct slice job_option_text(const struct job_options *options,
                                           enum job_option option)
{
    return slice_of(options->values[option].text, options->values[option].number);
}

/* No option is requested. */
extern const struct job_options job_options_none;

/* Sets an option to the value in the text, which may be borrowed. Returns MUSTER_EINVAL or
 * MUSTER_ETOOBIG with the error in `why`. */
int job_option_set(struct job_options *options, enum job_option option, const char *text,
                   char why[JOB_OPTION_WHY_SIZE]) MUSTER_MUSTCHECK;
/* Removes an option. */
void job_option_unset(struct job_options *options, enum job_option option);

/* job_options_check_given() for these options. */
int job_options_check_conflicts(const struct job_options *options, bool flags,
                                char why[JOB_OPTIONS_CONFLICT_SIZE]) MUSTER_MUSTCHECK;
/* Whether the job must not be stored before those that were sent earlier. */
bool job_options_need_order(const struct job_options *options);
/* Returns why a broker with these capabilities cannot take the job; NULL if it can. */
const char *job_options_why_unsupported(const struct job_options *options, uint64_t capabilities);

/* The functions below ignore the values of the kind KEY, which differ from job to job. */

/* Whether all values are allowed by the table. A number 0 means not set. */
int job_options_check(const struct job_options *options) MUSTER_MUSTCHECK;
bool job_options_equal(const struct job_options *a, const struct job_options *b);
/* The same for options that are equal. */
uint64_t job_options_hash(const struct job_options *options);
/* Copies checked options; their texts replace what is in `texts`. Returns 0 or its error. */
int job_options_copy(struct job_options *to, const struct job_options *from,
                     struct buf *texts) MUSTER_MUSTCHECK;
/* Adds checked options to a SUBMIT, which borrows the texts. */
void job_options_encode(const struct job_options *options, struct msg_submit *ret);

#endif
