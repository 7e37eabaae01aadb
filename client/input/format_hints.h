/* format_hints.h: recognizes files that are not files of jobs, because their lines are not JSON
 * objects. `muster import` reads those. */
#ifndef CLIENT_INPUT_FORMAT_HINTS_H
#define CLIENT_INPUT_FORMAT_HINTS_H

#include "proto/base/slice.h"

/* Guesses the format from the beginning of a file. Returns words to print after the file's name,
 * such as "is a JSON array", or NULL if the file may have one job per line. */
const char *format_hint_detect(struct slice begin);
/* Whether there are several lines, and none looks like JSON. A single such line may just be a wrong
 * job. */
bool format_hint_is_plain_text(struct slice begin);

#endif
