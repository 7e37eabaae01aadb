/* timestamp.h: times as people write them. */
#ifndef PROTO_BASE_TEXT_TIMESTAMP_H
#define PROTO_BASE_TEXT_TIMESTAMP_H

#include <stdint.h>

#define TIME_TEXT_BYTES 28
#define TIME_WHY_SIZE   160

/* Formats Unix milliseconds as RFC 3339 in UTC: 2026-11-22T09:15:00.123Z. */
void time_format(uint64_t unix_ms, char out[TIME_TEXT_BYTES]);
/* Parses RFC 3339 with Z or an offset; the seconds and their fraction are optional. Returns 0 or
 * MUSTER_EINVAL. */
int time_parse(const char *text, uint64_t *ret_unix_ms);
/* Like time_parse(). After MUSTER_EINVAL, `why` says what is wrong and what to write, in words that
 * continue the option's or field's name: `"2030-01-31" is not a time: it has no time of day; write
 * it as in 2030-01-31T09:00:00Z`. */
int time_read(const char *text, uint64_t *ret_unix_ms, char why[TIME_WHY_SIZE]);

#endif
