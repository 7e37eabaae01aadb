/* json_parse.h: the parser behind json_to_msgpack() and its relatives. Only for json*.c. */
#ifndef PROTO_JSON_JSON_PARSE_H
#define PROTO_JSON_JSON_PARSE_H

#include "proto/base/buf.h"

enum json_repeated_keys { JSON_REFUSE_REPEATED_KEYS, JSON_MERGE_REPEATED_KEYS };

/* Appends the value to `out`. Returns 0, MUSTER_EINVAL with `why`, MUSTER_EFULL or MUSTER_ENOMEM.
 * After an error, `out` has its former length. */
int json_parse(struct slice text, enum json_repeated_keys repeated_keys, struct buf *out, char *why,
               size_t why_size);

/* Whether the word is, or begins like, a number that msgpack cannot hold. A lack of memory is
 * recorded in `out`. */
bool json_number_overflows(struct slice word, struct buf *out);

#endif
