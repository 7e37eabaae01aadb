/* frame.h: one screen of `muster top`. */
#ifndef CLIENT_CLI_TOP_FRAME_H
#define CLIENT_CLI_TOP_FRAME_H

#include "client/cli/top/sections.h"

#define FRAME_NOTICES_MAX 5

struct frame {
    uint64_t wall_ms;                       /* of the figures */
    const json_t *rows[SECTIONS];           /* NULL: not known */
    const char *notices[FRAME_NOTICES_MAX]; /* why something is missing or old; NULL: nothing */
};

/* Prints a summary, the notices and the tables. With more rows than fit into `lines` lines, the
 * tables share the room. INT_MAX prints everything. */
void frame_print(const struct cli *cli, const struct frame *frame, int lines);

#endif
