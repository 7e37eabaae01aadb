/* log_line.h: writes log lines to standard error, with time, level and text, like muster-worker. */
#ifndef PROTO_BASE_OS_LOG_LINE_H
#define PROTO_BASE_OS_LOG_LINE_H

/* `level`: "info", "warn", "error". Control characters in the text become "?". If nobody reads
 * standard error, the line is dropped. */
void log_line(const char *level, const char *format, ...) __attribute__((format(printf, 2, 3)));

#endif
