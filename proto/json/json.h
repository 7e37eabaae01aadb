/* json.h: converts msgpack values to JSON text and back. For the programs; the
 * broker's core never uses it. */
#ifndef PROTO_JSON_JSON_H
#define PROTO_JSON_JSON_H

#include <jansson.h>

#include "proto/base/buf.h"
#include "proto/base/err.h"

#define JSON_GROWTH 6 /* most JSON bytes per byte of msgpack whose keys are strings: \u0000 */

/* Use this instead of json_loadb(). Returns 0 and a new reference, MUSTER_EINVAL or MUSTER_ENOMEM.
 * After an error, *ret is NULL. */
int json_load(struct slice text, size_t flags, json_t **ret);

/* Converts JSON text to one msgpack value and appends it to `out`. Returns 0, MUSTER_EINVAL (why:
 * line, column, error), MUSTER_ETOOBIG or MUSTER_ENOMEM. Integers beyond 64 bits, NaN and duplicate
 * keys are refused. */
int json_to_msgpack(const char *text, size_t len, struct buf *out, char *why,
                    size_t why_size) MUSTER_MUSTCHECK;
/* The same for text that cannot be requested again, such as results. If it is almost JSON, or
 * contains what msgpack does not support, the value is as close as possible (see json_repair.h).
 * `why` then says what was wrong; otherwise it is empty. */
int json_to_msgpack_near(const char *text, size_t len, struct buf *out, char *why,
                         size_t why_size) MUSTER_MUSTCHECK;
/* The same for text of PostgreSQL, which writes large floats without an exponent: integers beyond
 * 64 bits become floats. */
int json_to_msgpack_wide(const char *text, size_t len, struct buf *out, char *why,
                         size_t why_size) MUSTER_MUSTCHECK;
/* Returns the minimum size of the msgpack value for a JSON text; much faster than converting it. */
size_t json_least(struct slice text);
/* Returns the position after the string that begins at `at`; past the end of the text if the string
 * does not end. */
size_t json_string_end(const char *text, size_t len, size_t at);
/* Whether the text ends inside a string, an array or an object. */
bool json_is_unterminated(struct slice text);
/* Converts one msgpack value to compact JSON text, by the rules for handlers: bin becomes base64,
 * integers above 2^63-1 are kept, keys that are not strings become their JSON text, and invalid
 * UTF-8 becomes U+FFFD. Returns 0 or MUSTER_EPROTO. */
int msgpack_to_json(struct slice value, struct buf *out) MUSTER_MUSTCHECK;
/* The same as a jansson tree (a new reference; integers above 2^63-1 become reals), or NULL. */
json_t *msgpack_to_jansson(struct slice value);
/* Returns a tree that is only meant for json_print(): it contains integers above 2^63-1 exactly, as
 * strings in a private format. */
json_t *msgpack_to_printed(struct slice value);
/* Prints a tree as compact JSON text, with numbers as in msgpack_to_json(). Returns 0 or the
 * buffer's error. */
int json_print(const json_t *tree, struct buf *out) MUSTER_MUSTCHECK;

/* A text in an object, borrowed from it; "" if there is none. */
static inline const char *json_text(const json_t *object, const char *key)
{
    const char *text = json_string_value(json_object_get(object, key));
    return text ? text : "";
}

#endif
