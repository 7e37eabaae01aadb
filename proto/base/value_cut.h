/* value_cut.h: shortens a msgpack value to a well-formed one of the same shape. */
#ifndef PROTO_BASE_VALUE_CUT_H
#define PROTO_BASE_VALUE_CUT_H

#include "proto/base/slice.h"

/* Writes the start of `value` to `out`, and returns it: at most `max` bytes, or none if nothing
 * fits. Strings, arrays and maps lose their ends, but keys and numbers are never shortened. A large
 * member of a map leaves room for those after it. The work does not grow with the size of `value`,
 * which may be malformed. */
struct slice value_cut(struct slice value, uint8_t *out, size_t max);

#endif
