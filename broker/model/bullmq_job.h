/* bullmq_job.h: recognizes the jobs of BullMQ by what every version of the TypeScript library
 * stores with them (client/sdk/typescript/src/bullmq/format.ts). */
#ifndef BROKER_MODEL_BULLMQ_JOB_H
#define BROKER_MODEL_BULLMQ_JOB_H

#include "broker/model/job_spec.h"
#include "proto/model/job_state.h"

#define BULLMQ_META_START "{\"bullmq\":\""
#define BULLMQ_LINGER_MS  60001 /* the retain_for that stands for `removeOnComplete: true` */

static inline bool job_is_bullmq(const struct job_spec *spec)
{
    size_t len = sizeof BULLMQ_META_START - 1;
    return spec->meta.len >= len && slice_is(slice_of(spec->meta.data, len), BULLMQ_META_START);
}

/* Whether BullMQ counts a job that has finished in this state as removed. */
static inline bool job_is_removed(const struct job_spec *spec, uint8_t state)
{
    return job_is_bullmq(spec) &&
           (state != JOB_COMPLETED || spec->retain_for_ms == BULLMQ_LINGER_MS);
}

#endif
