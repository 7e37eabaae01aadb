/* log_out.h: writes to standard error without waiting forever. */
#ifndef WORKER_JOB_IO_LOG_OUT_H
#define WORKER_JOB_IO_LOG_OUT_H

#include <stddef.h>

/* Writes the data. If nobody reads for a second, the rest is dropped, and so is everything after
 * it, without waiting, until somebody reads again. Any thread. */
void log_out(const void *data, size_t len);
/* The same for a log line with the time, the level, and the first 900 bytes of `text`. */
void log_out_line(const char *level, const char *text);

#endif
