/* row_hints.h: suggests a correction for a line of `submit --file` that has the job's data at the
 * top level instead of under "args". */
#ifndef CLIENT_INPUT_ROW_HINTS_H
#define CLIENT_INPUT_ROW_HINTS_H

#include <stdbool.h>

#include "proto/base/slice.h"

#define ROW_HINT_BYTES 200

/* A pair is a valid option of the job, or data, or wrong. A wrong pair has an invalid value or a
 * misspelt key; it counts as data if the line has other data. */
enum row_hint_pair { PAIR_OF_JOB, PAIR_WRONG, PAIR_DATA };
typedef enum row_hint_pair row_hint_fn(void *user, struct slice key, struct slice value);

/* Writes the corrected line as JSON, truncated if it is long, and sets *ret_first to the first key
 * that is data. `line` is a msgpack map. Returns false if it already has "args", has no data, or is
 * very large. */
bool row_hint_write_example(struct slice line, row_hint_fn *classify, void *user,
                            struct slice *ret_first, char out[ROW_HINT_BYTES]);

#endif
