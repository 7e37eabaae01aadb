/* histogram.h: counts values in buckets that grow with the value, 8 for each doubling. Quantiles
 * have an error of at most 1/16 (6.25 %). Memory is fixed, and each value costs one increment. */
#ifndef PROTO_BASE_HISTOGRAM_H
#define PROTO_BASE_HISTOGRAM_H

#include <stdint.h>

#define HISTOGRAM_SUB_BITS 3
#define HISTOGRAM_MAX_BITS 42 /* larger values count in the largest bucket; in us: 50 days */
#define HISTOGRAM_BUCKETS  ((HISTOGRAM_MAX_BITS - HISTOGRAM_SUB_BITS + 1) << HISTOGRAM_SUB_BITS)

struct histogram {
    uint32_t counts[HISTOGRAM_BUCKETS];
};

/* Values below 8 have a bucket each; others are grouped by their highest bit and the next three. */
static inline uint32_t histogram_bucket(uint64_t value)
{
    if (value >> HISTOGRAM_MAX_BITS)
        return HISTOGRAM_BUCKETS - 1;
    uint32_t shift = (uint32_t)(64 - __builtin_clzll(value | 1));
    shift = shift > HISTOGRAM_SUB_BITS + 1 ? shift - HISTOGRAM_SUB_BITS - 1 : 0;
    return (shift << HISTOGRAM_SUB_BITS) + (uint32_t)(value >> shift);
}

void histogram_add(struct histogram *to, const struct histogram *from);
uint64_t histogram_total(const struct histogram *h);
/* The middle of the bucket that contains the quantile `permille`; 0 if there are no values. */
uint64_t histogram_quantile(const struct histogram *h, uint32_t permille);

#endif
