/* row_hints.h: a line of `submit --file` that has the job's data where the job should stand. */
#ifndef CLIENT_INPUT_ROW_HINTS_H
#define CLIENT_INPUT_ROW_HINTS_H

#include <stdbool.h>

#include "proto/base/slice.h"

#define ROW_HINT_BYTES 200

/* What a pair is: an option of the job; data; or wrong: its key is an option's, or similar to one,
 * but it is not valid. A wrong pair counts as data if there is other data. */
enum row_hint_pair { PAIR_OF_JOB, PAIR_WRONG, PAIR_DATA };
typedef enum row_hint_pair row_hint_fn(void *user, struct slice key, struct slice value);

/* Writes the line as it should be, cut if it is long, and gives the first key that is data. False
 * when the line has args already, or no such key. `line` is a msgpack map. */
bool row_hint_write_example(struct slice line, row_hint_fn *judge, void *user,
                            struct slice *ret_first, char out[ROW_HINT_BYTES]);

#endif
