/* duration.h: durations as people write them. */
#ifndef PROTO_BASE_TEXT_DURATION_H
#define PROTO_BASE_TEXT_DURATION_H

#include <stdbool.h>
#include <stdint.h>

#define DURATION_TEXT_BYTES 32
#define DURATION_WHY_SIZE   200

/* Parses a duration such as "250ms", "10s", "5m", "1h30m" or "2d". The units are d, h, m, s and ms,
 * in this order and each at most once; a number needs a unit. Returns 0 or MUSTER_EINVAL. */
int duration_parse(const char *text, uint64_t *ret_ms);
void duration_format(uint64_t ms, char out[DURATION_TEXT_BYTES]);
/* Like duration_parse(), up to `most` milliseconds. After MUSTER_EINVAL, `why` says what is wrong
 * and what to write, in words that continue the option's or field's name: `"50d" is too long; the
 * longest is 49d17h`. */
int duration_read(const char *text, uint64_t most, uint64_t *ret_ms, char why[DURATION_WHY_SIZE]);
/* Parses forms that muster does not accept, such as "5 minutes", "5min", "1.5h", "1h 30m" and "2w",
 * so that an error message can suggest the right form. */
bool duration_guess(const char *text, uint64_t *ret_ms);

#endif
