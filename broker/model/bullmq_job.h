/* bullmq_job.h: recognizes the jobs of BullMQ by what every version of the TypeScript library
 * stores with them (client/sdk/typescript/src/bullmq/format.ts). */
#ifndef BROKER_MODEL_BULLMQ_JOB_H
#define BROKER_MODEL_BULLMQ_JOB_H

#include "broker/model/job_spec.h"
#include "proto/base/compare.h"
#include "proto/model/job_state.h"

#define BULLMQ_META_START "{\"bullmq\":\""
#define BULLMQ_LINGER_MS  60001 /* the retain_for that stands for `removeOnComplete: true` */
/* A Worker's `removeOnComplete` puts this pair of a msgpack map near the start of the result. */
#define BULLMQ_REMOVED_MARK "\xb0$removedByWorker\xc3"
#define BULLMQ_MARK_WITHIN  64 /* bytes */

static inline bool job_is_bullmq(const struct job_spec *spec)
{
    size_t len = sizeof BULLMQ_META_START - 1;
    return spec->meta.len >= len && slice_is(slice_of(spec->meta.data, len), BULLMQ_META_START);
}

static inline bool result_has_removed_mark(struct slice result)
{
    size_t len = min_u64(result.len, BULLMQ_MARK_WITHIN);
    return len && memmem(result.data, len, BULLMQ_REMOVED_MARK, sizeof BULLMQ_REMOVED_MARK - 1);
}

/* Whether BullMQ treats this finished job as removed. */
static inline bool job_is_removed(const struct job_spec *spec, uint8_t state, struct slice result)
{
    if (!job_is_bullmq(spec))
        return false;
    return state != JOB_COMPLETED || spec->retain_for_ms == BULLMQ_LINGER_MS ||
           result_has_removed_mark(result);
}

#endif
