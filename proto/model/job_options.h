/* job_options.h: the rows of job_options.def as numbers. The store saves sets of them, so a number
 * never changes. */
#ifndef PROTO_MODEL_JOB_OPTIONS_H
#define PROTO_MODEL_JOB_OPTIONS_H

#include <stdint.h>

/* How long a job holds its idempotency key. Sent and stored. */
enum key_until { KEY_UNTIL_AGED, KEY_UNTIL_ENDED, KEY_UNTIL_DELETED };

#define RETAIN_FOR_UNSET UINT64_MAX /* 0 is a value: the job is not kept at all */

enum job_option {
#define JOB_OPTION(key, ...) JOB_OPTION_##key,
#include "proto/model/job_options.def"
    JOB_OPTIONS
};
_Static_assert(JOB_OPTIONS < 32, "each has a bit");

/* The option's bit in a set, which is a uint32_t. */
#define JOB_OPTION_BIT(option) (UINT32_C(1) << (option))

#endif
