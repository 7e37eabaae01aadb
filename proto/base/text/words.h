/* words.h: text files with words in lines, such as keys files, where # begins a comment; and the
 * lists and switches that people write in settings. */
#ifndef PROTO_BASE_TEXT_WORDS_H
#define PROTO_BASE_TEXT_WORDS_H

#include "proto/base/slice.h"

/* What separates words, and the \r of lines from Windows. Idempotency keys that are made of lines
 * depend on it. */
static inline bool is_blank(uint8_t c)
{
    return c == ' ' || c == '\t' || c == '\r';
}

/* Removes the beginning of *text up to the next separator, and returns it without that separator;
 * false if the text is empty. */
bool segment_take(struct slice *text, char separator, struct slice *ret_segment);
/* Removes the next line from the beginning of *text and returns it without its end; false if there
 * is none. */
bool line_take(struct slice *text, struct slice *ret_line);
/* Removes the next word from the beginning of *line. Empty if there is none, or if a comment
 * begins. */
struct slice word_take(struct slice *line);

/* Without blanks and line ends at both ends. */
struct slice blanks_trim(struct slice text);
/* Whether `part` occurs anywhere in the text. */
bool text_contains(struct slice text, const char *part);
/* Returns the next item of a comma-separated list, trimmed and possibly empty. *list is NULL after
 * the last one; then returns false. */
bool item_take(const char **list, struct slice *ret_item);
/* Whether such a list, which may be NULL, has this item. */
bool items_include(const char *list, struct slice item);
/* Reads true or false as YAML 1.2 spells them: also True and TRUE. Returns false for other text. */
bool switch_read(struct slice text, bool *ret);

#endif
