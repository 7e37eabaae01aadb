/* job_request.h: options requested for a job by a submit, a schedule, or the defaults of a kind or
 * queue. These are the options in job_options.def, except those that differ from job to job. */
#ifndef BROKER_MODEL_JOB_REQUEST_H
#define BROKER_MODEL_JOB_REQUEST_H

#include "broker/model/job_spec.h"
#include "proto/model/job_options.h"

/* For a row of job_options.def, REQUEST_<place>(KIND, ...) expands to `...` if the option is a
 * numeric member of struct job_request itself. Options that the job keeps are in `spec`, and the
 * queue is passed separately. */
#define REQUEST_KEPT(KIND, ...)
#define REQUEST_SUBMIT(KIND, ...)
#define REQUEST_ALONE(KIND, ...)
#define REQUEST_BOTH(KIND, ...) REQUEST_##KIND(__VA_ARGS__)
#define REQUEST_NAME(...)
#define REQUEST_NUMBER(...)   __VA_ARGS__
#define REQUEST_DURATION(...) __VA_ARGS__

struct job_request {
    /* JOB_OPTION_BIT() of the options that were given, or for which a submit wants no default */
    uint32_t said;
#define JOB_OPTION(key, flag, KIND, member, place, ...) REQUEST_##place(KIND, uint64_t member;)
#include "proto/model/job_options.def"
    struct job_spec spec;
};

/* Defaults for the jobs of a kind or queue. */
struct defaults {
    struct slice name;
    bool of_kind; /* otherwise of a queue */
    struct job_request asked;
};

/* Returns a request in which no option is given. */
static inline struct job_request job_request_empty(void)
{
    return (struct job_request){
#define JOB_OPTION(key, flag, KIND, member, place, unsaid, ...)                                    \
    REQUEST_##place(KIND, .member = (unsaid), )
#include "proto/model/job_options.def"
        .spec = job_spec_default};
}

/* Returns JOB_OPTION_BIT() of each option whose value is not the built-in default. */
static inline uint32_t job_request_non_default_bits(const struct job_request *a)
{
    uint32_t options = 0, kept = job_spec_non_default_bits(&a->spec);
#define UNUSUAL_KEPT(KIND, member, unsaid) (kept >> SPEC_BIT_##member & 1)
#define UNUSUAL_ALONE                      UNUSUAL_KEPT
#define UNUSUAL_BOTH(KIND, member, unsaid) UNUSUAL_##KIND(member, unsaid)
#define UNUSUAL_SUBMIT(...)                0
#define UNUSUAL_NAME(...)                  0
#define UNUSUAL_NUMBER(member, unsaid)     (a->member != (unsaid))
#define UNUSUAL_DURATION(member, unsaid)   (a->member != (unsaid))
#define JOB_OPTION(key, flag, KIND, member, place, unsaid, ...)                                    \
    options |= UNUSUAL_##place(KIND, member, unsaid) ? JOB_OPTION_BIT(JOB_OPTION_##key) : 0;
#include "proto/model/job_options.def"
    return options;
}

#endif
