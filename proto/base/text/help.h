/* help.h: the layout of --help. */
#ifndef PROTO_BASE_TEXT_HELP_H
#define PROTO_BASE_TEXT_HELP_H

/* Prints words, wrapped into lines that begin at `column`, where the cursor is now, and a
 * newline. */
void help_print(const char *text, int column);

#endif
