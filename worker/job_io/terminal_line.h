/* terminal_line.h: what remains visible of a line after it was written to a terminal. */
#ifndef WORKER_JOB_IO_TERMINAL_LINE_H
#define WORKER_JOB_IO_TERMINAL_LINE_H

#include "proto/base/slice.h"

/* Copies the line, which must have no newline, as it would finally look on a terminal: progress
 * bars overwrite themselves, and colors are gone. The copy is trimmed, and cut if it is too
 * long. */
void terminal_line_render(struct slice line, char *out, size_t out_size);

#endif
