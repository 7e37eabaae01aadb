/* json_big_int.h: how a jansson tree represents integers above 2^63-1: as strings that begin with a
 * mark. Only for json*.c. */
#ifndef PROTO_JSON_JSON_BIG_INT_H
#define PROTO_JSON_JSON_BIG_INT_H

#include "proto/base/slice.h"

#define JSON_MARK "\xef\xb7\x90" /* U+FDD0, which Unicode reserves for internal use */

static inline bool json_has_big_int_mark(struct slice text)
{
    size_t len = sizeof JSON_MARK - 1;
    return text.len >= len && memcmp(text.data, JSON_MARK, len) == 0;
}

#endif
