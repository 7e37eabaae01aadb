/* search.h: searches for words in jobs, both in texts and in msgpack values such as args. */
#ifndef PROTO_BASE_TEXT_SEARCH_H
#define PROTO_BASE_TEXT_SEARCH_H

#include "proto/base/slice.h"

#define SOUGHT_WORDS 16
#define SOUGHT_BYTES 256 /* maximum size of all words together, including spaces */

struct sought {
    uint32_t count;
    uint32_t found;   /* one bit per word: found since sought_reset() */
    uint32_t numbers; /* one bit per word: could be part of a number */
    uint8_t text[SOUGHT_BYTES];
    struct sought_word {
        struct slice word;  /* in `text`, with ASCII letters in lower case */
        uint8_t steps[256]; /* how far to move on, depending on the byte at the current end */
    } words[SOUGHT_WORDS];
};

/* Splits a text into words at spaces. Returns false if they are too many or too long. */
bool sought_begin(struct sought *s, struct slice text);
/* Forgets what was found, for the next job. */
void sought_reset(struct sought *s);
/* Returns true when all words have been found, here or earlier. Words are literal and may be part
 * of longer ones. ASCII letters match in upper and lower case. */
bool sought_in_text(struct sought *s, struct slice text);
/* The same for texts, keys and numbers in a msgpack value. Numbers are compared as in JSON. */
bool sought_in_value(struct sought *s, struct slice value);

#endif
