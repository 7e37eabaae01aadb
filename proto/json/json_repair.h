/* json_repair.h: repairs JSON text that msgpack or the parser would refuse. Only for json*.c. */
#ifndef PROTO_JSON_JSON_REPAIR_H
#define PROTO_JSON_JSON_REPAIR_H

#include "proto/base/buf.h"
#include "proto/base/err.h"

/* Copies the text. Incomplete characters (lone surrogates, invalid UTF-8) and NUL in keys become
 * U+FFFD. Numbers beyond 64 bits, NaN, Infinity, and values that are nested too deep become strings
 * with their own text. Nothing else changes, so text that is not JSON is still not JSON. Returns 0
 * or the buffer's error. */
int json_repair(struct slice text, struct buf *out) MUSTER_MUSTCHECK;

/* Copies the text, in which integers beyond 64 bits become floats. Returns 0 or the buffer's error.
 */
int json_big_ints_to_floats(struct slice text, struct buf *out) MUSTER_MUSTCHECK;

/* Returns the length of the number, literal or other unquoted word that the text starts with. */
size_t json_word_length(struct slice text);

#endif
