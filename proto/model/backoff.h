/* backoff.h: how long to wait before attempt n: min(cap, base * growth(n)) * (1 - jitter *
 * rand). */
#ifndef PROTO_MODEL_BACKOFF_H
#define PROTO_MODEL_BACKOFF_H

#include "proto/base/rng.h"
#include "proto/base/slice.h"
#include "proto/base/text/duration.h"

enum backoff_kind { BACKOFF_EXPONENTIAL, BACKOFF_LINEAR, BACKOFF_FIXED, BACKOFF_KIND_COUNT };

struct backoff {
    uint8_t kind;             /* enum backoff_kind */
    uint16_t jitter_permille; /* 0..1000 */
    uint64_t base_ms;
    uint64_t cap_ms;
};

#define BACKOFF_WHY_SIZE DURATION_WHY_SIZE

#define BACKOFF_DEFAULT ((struct backoff){BACKOFF_EXPONENTIAL, 250, 15000, 21600000})

static inline bool backoff_equal(const struct backoff *a, const struct backoff *b)
{
    return a->kind == b->kind && a->jitter_permille == b->jitter_permille &&
           a->base_ms == b->base_ms && a->cap_ms == b->cap_ms;
}

/* Milliseconds to wait after failure number `failures`, starting from 1. Never overflows. */
uint64_t backoff_delay_ms(const struct backoff *b, uint32_t failures, struct rng *rng);
/* Reads "exponential:2s:1h", "linear:5s:10m", "fixed:30s" (the cap is optional). Returns 0, or
 * MUSTER_EINVAL and leaves *ret unchanged. */
int backoff_parse(const char *text, struct backoff *ret);
/* The same. After MUSTER_EINVAL, `why` says which rule was broken and what to write, in words that
 * continue the option's or field's name: `the longest delay, 5s, is shorter than the first, 10s;
 * ...` */
int backoff_read(const char *text, struct backoff *ret, char why[BACKOFF_WHY_SIZE]);
const char *backoff_kind_name(uint8_t kind);

#endif
