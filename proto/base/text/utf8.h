/* utf8.h: checks for well-formed UTF-8 (Unicode 15, table 3-7: no overlong forms, surrogates or
 * values above U+10FFFF). */
#ifndef PROTO_BASE_TEXT_UTF8_H
#define PROTO_BASE_TEXT_UTF8_H

#include "proto/base/buf.h"

/* Returns the length of the valid sequence at the start of `text`: 1 to 4 bytes, or 0 if there is
 * none. */
size_t utf8_sequence(struct slice text);
/* Returns the character of a sequence whose length utf8_sequence() has returned. */
uint32_t utf8_decode(const uint8_t *sequence, size_t len);
/* Whether all of `text` is valid and contains no NUL. */
bool utf8_is_text(struct slice text);
/* For a part of a longer text: the number of bytes, up to 3, at its beginning that belong to an
 * earlier character, and at its end that begin an incomplete one. */
size_t utf8_cut_at_start(struct slice part);
size_t utf8_cut_at_end(struct slice part);
/* Returns the first `max_bytes` of the text, without an incomplete character at their end. */
struct slice utf8_head(struct slice text, size_t max_bytes);
/* Appends the character as UTF-8. It must be at most U+10FFFF, and must not be a surrogate.
 * Returns 0 or the buffer's error. */
int utf8_append(struct buf *out, uint32_t character);
/* Appends the text, with U+FFFD for each invalid byte and each NUL. Returns 0 or an error. */
int utf8_mend(struct slice text, struct buf *out);

#endif
