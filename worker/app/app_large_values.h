/* app_large_values.h: lines with values that are too large to be stored. Parsing millions of small
 * values would take the I/O thread seconds and hundreds of megabytes, only to cut them as text. */
#ifndef WORKER_APP_APP_LARGE_VALUES_H
#define WORKER_APP_APP_LARGE_VALUES_H

#include "proto/base/buf.h"

/* Returns the line or, in `out`, a copy in which each array or object of the line's object that
 * needs more than `most` bytes as msgpack is a string with its JSON. */
struct slice app_large_quote(struct slice line, size_t most, struct buf *out);

#endif
