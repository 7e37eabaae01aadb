/* rate.h: how many jobs may start in a period, as people write it. */
#ifndef PROTO_MODEL_RATE_H
#define PROTO_MODEL_RATE_H

#include "proto/base/text/duration.h"

#define RATE_COUNT_MAX     1000000000
#define RATE_PERIOD_MAX_MS 31622400000ull /* a leap year */
#define RATE_TEXT_BYTES    (21 + DURATION_TEXT_BYTES)
#define RATE_WHY_SIZE      DURATION_WHY_SIZE

/* Reads "600/1m" or "5/s": 1 to RATE_COUNT_MAX starts in 1 to RATE_PERIOD_MAX_MS milliseconds.
 * Returns 0, or MUSTER_EINVAL with the mistake and what to write in `why`, in words that continue
 * the option's or field's name. */
int rate_parse(const char *text, uint64_t *ret_count, uint64_t *ret_period_ms,
               char why[RATE_WHY_SIZE]);
/* Writes "600/1m" or "5/1s". */
void rate_format(uint64_t count, uint64_t period_ms, char out[RATE_TEXT_BYTES]);

#endif
