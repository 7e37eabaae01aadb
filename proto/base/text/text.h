/* text.h: text that people read and write: names, durations, sizes, times, job IDs. Nothing here
 * allocates memory. */
#ifndef PROTO_BASE_TEXT_TEXT_H
#define PROTO_BASE_TEXT_TEXT_H

#include "proto/base/slice.h"
#include "proto/base/text/duration.h"
#include "proto/base/text/timestamp.h"

#define NAME_MAX_BYTES    128
#define JOB_ID_TEXT_BYTES 14 /* 13 characters and NUL */

/* Queue, kind, worker and schedule names: 1 to 128 bytes of [A-Za-z0-9._:/-], first a letter or
 * digit. */
bool name_valid(struct slice name);
#define NAME_RULE "1 to 128 characters from A-Z a-z 0-9 . _ : / -, starting with a letter or digit"

/* Text from others is shown without control characters, because a terminal would obey them. */

/* The length of the control character at the beginning of the text; 0 if there is none. Those that
 * change the direction of text count, too. */
size_t control_char_length(struct slice text);
/* Replaces each of them with "?", except those in `kept`. Returns the new length. */
size_t control_chars_mask(char *text, const char *kept);

/* "1024", "256KiB", "1GiB", "64MB". Returns 0 or MUSTER_EINVAL. */
int size_parse(const char *text, uint64_t *ret_bytes);
void size_format(uint64_t bytes, char *out, size_t out_size);

/* Two lowercase hexadecimal digits for each byte, and a NUL. */
void hex_format(struct slice bytes, char *out);
/* The value of such a digit, which may be upper case, too; -1 for other characters. */
int hex_digit_value(int c);

/* 13 characters of lowercase Crockford base32. Parsing also accepts upper case, and i, l and o as
 * Crockford does. */
void job_id_format(uint64_t id, char out[JOB_ID_TEXT_BYTES]);
int job_id_parse(const char *text, uint64_t *ret_id);
/* IDs begin with the time of the submit, and never with an earlier one. This returns that time, in
 * Unix milliseconds; the next function returns the lowest ID that a job submitted at a given time
 * can have. */
uint64_t job_id_time(uint64_t id);
uint64_t job_id_at(uint64_t unix_ms);

#endif
