/* width.h: measures and cuts UTF-8 text in the columns of a terminal, as cli_put() prints it. The
 * user's locale plays no part. */
#ifndef CLIENT_CLI_TERM_WIDTH_H
#define CLIENT_CLI_TERM_WIDTH_H

#include "proto/base/slice.h"

int width_of(const char *text);
/* Return the longest beginning or end of the text that fits into `columns`. A letter keeps its
 * accents, and an emoji all of its parts. */
struct slice width_head(const char *text, int columns);
struct slice width_tail(const char *text, int columns);

#endif
