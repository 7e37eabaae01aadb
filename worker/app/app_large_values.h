/* app_large_values.h: lines with values that are too large to be stored. Parsing millions of small
 * values would take the I/O thread seconds and hundreds of megabytes, only to cut them as text. */
#ifndef WORKER_APP_APP_LARGE_VALUES_H
#define WORKER_APP_APP_LARGE_VALUES_H

#include "proto/base/buf.h"

/* Replaces each array or object among the line's fields that would need more than `max_bytes` as
 * msgpack by a string with its JSON. Returns the new line, which is in `out`, or `line` itself if
 * nothing was replaced. */
struct slice app_stringify_oversized_json_values(struct slice line, size_t max_bytes,
                                                 struct buf *out);

#endif
