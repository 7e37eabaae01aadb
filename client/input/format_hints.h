/* format_hints.h: recognizes files that are not files of jobs, because their lines are not JSON
 * objects. `muster import` reads those. */
#ifndef CLIENT_INPUT_FORMAT_HINTS_H
#define CLIENT_INPUT_FORMAT_HINTS_H

#include "proto/base/slice.h"

/* Checks the beginning of a file. Returns words that continue its name, such as "is a JSON array",
 * or NULL if it may have one job per line. */
const char *format_hint(struct slice begin);

#endif
