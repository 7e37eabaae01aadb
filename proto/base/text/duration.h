/* duration.h: durations as people write them. */
#ifndef PROTO_BASE_TEXT_DURATION_H
#define PROTO_BASE_TEXT_DURATION_H

#include <stdbool.h>
#include <stdint.h>

#define DURATION_TEXT_BYTES 32
#define DURATION_WHY_SIZE   200

/* "250ms", "10s", "5m", "1h30m", "2d": the units d h m s ms in this order, each at most once, and
 * never without a unit. Returns 0 or MUSTER_EINVAL. */
int duration_parse(const char *text, uint64_t *ret_ms);
void duration_format(uint64_t ms, char out[DURATION_TEXT_BYTES]);
/* The same, up to `most` milliseconds. After MUSTER_EINVAL, `why` says what is wrong and what to
 * write, in words that continue the option's or field's name: `"50d" is too long; the longest is
 * 49d17h`. */
int duration_read(const char *text, uint64_t most, uint64_t *ret_ms, char why[DURATION_WHY_SIZE]);
/* Reads "5 minutes", "5min", "1.5h", "1h 30m" and "2w", only to say how they are written here. */
bool duration_guess(const char *text, uint64_t *ret_ms);

#endif
