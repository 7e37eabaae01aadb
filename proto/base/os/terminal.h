/* terminal.h: decides whether output may contain escape codes. */
#ifndef PROTO_BASE_OS_TERMINAL_H
#define PROTO_BASE_OS_TERMINAL_H

#include <stdbool.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* Whether the descriptor is a terminal that understands colors and cursor movements. Emacs's shell
 * and the consoles of some editors and CI systems do not, and say so with TERM=dumb. */
static inline bool terminal_takes_escape_codes(int fd)
{
    const char *type = getenv("TERM");
    return isatty(fd) && !(type && strcmp(type, "dumb") == 0);
}

#endif
