/* help.h: the layout of --help. */
#ifndef PROTO_BASE_TEXT_HELP_H
#define PROTO_BASE_TEXT_HELP_H

#include "proto/base/slice.h"

/* Prints words, wrapped into lines that begin at `column`, where the cursor is now, and a
 * newline. */
void help_print(struct slice text, int column, int width);
/* Prints how an option is written, and from `column` on what it does. */
void help_print_option(const char *form, const char *about, int column, int width);

#endif
