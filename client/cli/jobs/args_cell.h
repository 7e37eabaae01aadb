/* args_cell.h: the start of a job's args, for a table. */
#ifndef CLIENT_CLI_JOBS_ARGS_CELL_H
#define CLIENT_CLI_JOBS_ARGS_CELL_H

#include <jansson.h>

#include "proto/base/slice.h"

#define ARGS_CELL_WIDTH   40  /* columns */
#define ARGS_CELL_PREVIEW 256 /* bytes to request from the broker, enough for a long path */

/* Returns the args of a job's map as a new string, or NULL if it has none. Control characters and
 * invalid UTF-8 are escaped. A short text, such as a path, is returned whole and without quotes.
 * Other args are cut to ARGS_CELL_WIDTH, around `word` if that is not empty and occurs. */
json_t *args_cell(struct slice job, struct slice word);
/* The same for the args themselves, as one msgpack value. */
json_t *args_cell_of_value(struct slice args);

#endif
