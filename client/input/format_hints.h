/* format_hints.h: recognizes files that are not yet files of jobs, because their lines are not JSON
 * objects. */
#ifndef CLIENT_INPUT_FORMAT_HINTS_H
#define CLIENT_INPUT_FORMAT_HINTS_H

#include <stdbool.h>

#include "proto/base/slice.h"

#define FORMAT_HINT_BYTES 900

/* Checks the beginning of a file. If it is an array, has objects that span several lines or are
 * followed by commas, or is CSV or plain text, returns true, and `why` ends with the command that
 * converts it. `ret_no_kind`: its jobs do not name their kind. */
bool format_hint(struct slice begin, const char *file, bool *ret_no_kind,
                 char why[FORMAT_HINT_BYTES]);
/* The same for the body of a request, in which every job names its kind; also if it is compressed
 * or not UTF-8. */
bool format_hint_of_body(struct slice begin, char why[FORMAT_HINT_BYTES]);

#endif
