/* nearest.h: finds the known word that is most similar to a mistyped one. */
#ifndef PROTO_BASE_TEXT_NEAREST_H
#define PROTO_BASE_TEXT_NEAREST_H

#include "proto/base/slice.h"

struct nearest {
    struct slice word; /* borrowed */
    const char *best;  /* best candidate so far, borrowed; NULL at first */
    unsigned distance; /* letters to insert, delete, replace or swap */
    bool tied;         /* another candidate is just as similar */
};

void nearest_init(struct nearest *n, struct slice word);
/* Case does not matter, and the first of several equally similar candidates wins. If the word (of
 * three letters or more) is the beginning of the candidate, that counts as one mistake. */
void nearest_offer(struct nearest *n, const char *candidate);
/* The same for a candidate that may also be written differently. */
void nearest_offer_as(struct nearest *n, const char *written, const char *candidate);
/* The best candidate if it is similar enough to be meant, otherwise NULL. (n->best has it in any
 * case.) */
const char *nearest_close(const struct nearest *n);

#define NEAREST_HINT_SIZE 160 /* any name fits */
/* The end of an error message: `; did you mean "NAME"?`, or nothing if the name is NULL. */
const char *nearest_hint(const char *name, char out[NEAREST_HINT_SIZE]);

#endif
