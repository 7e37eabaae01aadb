/* search.h: searches for words in jobs, both in texts and in msgpack values such as args. */
#ifndef PROTO_BASE_TEXT_SEARCH_H
#define PROTO_BASE_TEXT_SEARCH_H

#include "proto/base/slice.h"

#define TEXT_SEARCH_WORDS 16
#define TEXT_SEARCH_BYTES 256 /* maximum size of all words together, including spaces */

struct text_search {
    uint32_t count;
    uint32_t found;   /* one bit per word: found since text_search_reset() */
    uint32_t numbers; /* one bit per word: could be part of a number */
    uint32_t fields;  /* one bit per word: could be NAME:VALUE */
    bool whole_words; /* set after text_search_begin(): no word matches inside a longer one */
    uint8_t text[TEXT_SEARCH_BYTES];
    struct text_search_word {
        struct slice word;  /* in `text`, with ASCII letters in lower case */
        uint8_t steps[256]; /* how far to move on, depending on the byte at the current end */
        bool starts_inside, ends_inside; /* it had a * there, which exempts it from `whole_words` */
    } words[TEXT_SEARCH_WORDS];
};

/* What can be searched of a job. Any of it may be empty. */
struct text_search_job {
    struct slice kind, code, message, meta;      /* texts */
    struct slice worker, schedule, group, batch; /* fields with these names */
    struct slice args, result;                   /* msgpack */
};

/* Splits a text into words at spaces. Returns false if they are too many or too long. */
bool text_search_begin(struct text_search *s, struct slice text);
/* Forgets what was found, for the next job. */
void text_search_reset(struct text_search *s);
/* Returns true when all words have been found, here or earlier. Words are literal and may be part
 * of longer ones, except with `whole_words`. ASCII letters match in upper and lower case. */
bool text_search_in_text(struct text_search *s, struct slice text);
/* Like text_search_in_text(), for the texts, keys and numbers in a msgpack value. Numbers are
 * compared as in JSON. A word NAME:VALUE also matches a key NAME, at any depth, that has this whole
 * value or an array with it. A * at the end of such a word matches any rest. */
bool text_search_in_value(struct text_search *s, struct slice value);
/* Marks the words as found that are the whole ID or NAME:ID, ignoring case. A part of the ID never
 * matches, even with a *. */
void text_search_in_id(struct text_search *s, struct slice name, struct slice id);
/* Like text_search_in_value(), for all parts of a job. */
bool text_search_in_job(struct text_search *s, const struct text_search_job *job);

#endif
