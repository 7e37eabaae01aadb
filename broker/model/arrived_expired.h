/* arrived_expired.h: jobs that expired before they reached the broker, in the inbox or in a
 * library's spool. They are submitted with these times, so that they expire before they are due. */
#ifndef BROKER_MODEL_ARRIVED_EXPIRED_H
#define BROKER_MODEL_ARRIVED_EXPIRED_H

#include "broker/model/job.h"

#define ARRIVED_EXPIRED_EXPIRY_MS 1
#define ARRIVED_EXPIRED_DELAY_MS  60000 /* leaves room for a clock that is set back */

static inline bool times_say_arrived_expired(uint64_t expires_in_ms, uint64_t delay_ms)
{
    return expires_in_ms == ARRIVED_EXPIRED_EXPIRY_MS && delay_ms == ARRIVED_EXPIRED_DELAY_MS;
}

static inline bool job_arrived_expired(const struct job_head *head, const struct job_spec *spec)
{
    return times_say_arrived_expired(spec->expires_ms - head->created_ms, head->delay_ms);
}

#endif
