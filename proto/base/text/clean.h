/* clean.h: makes bytes from handlers suitable for text fields. */
#ifndef PROTO_BASE_TEXT_CLEAN_H
#define PROTO_BASE_TEXT_CLEAN_H

#include "proto/base/slice.h"

/* Copies as UTF-8 without NUL. Invalid bytes become U+FFFD. If there is not enough room, the text
 * is cut between characters. Returns the number of bytes, without the NUL that always follows.
 * `out_size` must be at least 1. */
size_t clean_text(struct slice in, char *out, size_t out_size);
/* The number of bytes that it would write with enough room. */
size_t clean_text_size(struct slice in);
/* The same for a single line: removes escape sequences and spaces at both ends, and replaces other
 * control characters with spaces. */
size_t clean_line(struct slice in, char *out, size_t out_size);
/* Removes one character from the beginning of the text and returns it; U+FFFD for an invalid
 * byte. */
struct slice clean_character(struct slice *text);
/* Returns the length of the terminal escape sequence (colors, titles, cursor movements) at the
 * beginning of `in`; 0 if there is none. */
size_t clean_escape(struct slice in);

/* A worker ends a result that exceeds max-payload with these two, and the output's size between. */
#define CUT_NOTE_START "\n[cut: the output had "
#define CUT_NOTE_END   " bytes]"
/* Returns the length of that note at the end of the text, or 0 if there is none. */
size_t cut_note_length(struct slice text);

#endif
