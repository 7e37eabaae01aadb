/* lookalike.h: characters that word processors, web pages and keyboards insert where programs
 * expect ASCII: dashes, spaces, quotes. People cannot see the difference, so messages name them. */
#ifndef PROTO_BASE_TEXT_LOOKALIKE_H
#define PROTO_BASE_TEXT_LOOKALIKE_H

#include "proto/base/slice.h"

#define LOOKALIKE_TEXT_SIZE 120

struct lookalike {
    size_t at, len;   /* position of its bytes in the searched text */
    uint32_t code;    /* code point */
    const char *name; /* "en dash" */
    char instead[2];  /* the ASCII character to write instead; "": delete it */
};

/* Finds the first such character at or after `from`; returns false if there is none. */
bool lookalike_find(struct slice text, size_t from, struct lookalike *ret);
/* Writes a message such as "U+2013 (en dash) is not allowed here; write -". */
void lookalike_describe(const struct lookalike *l, char ret[LOOKALIKE_TEXT_SIZE]);
/* Whether a message contains a text from lookalike_describe(), and so needs no further advice. */
bool message_reports_lookalike(const char *message);

#endif
