/* log_line.h: writes log lines to standard error, with time, level and text. */
#ifndef PROTO_BASE_OS_LOG_LINE_H
#define PROTO_BASE_OS_LOG_LINE_H

#include <stddef.h>

#define LOG_PREFIX_BYTES 40

/* Writes how every program's log lines begin: the current time, `level` ("error", "warn", "info" or
 * "debug") and a space. Returns the length, without the NUL. */
size_t log_format_prefix(char ret[LOG_PREFIX_BYTES], const char *level);
/* Control characters in the text become "?". If nobody reads standard error, the line is
 * dropped. */
void log_line(const char *level, const char *format, ...) __attribute__((format(printf, 2, 3)));

#endif
