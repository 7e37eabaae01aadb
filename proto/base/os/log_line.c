/* log_line.c: writes each log line with a single write(), so that the lines of several processes do
 * not get mixed up. */
#include "proto/base/os/log_line.h"

#include <stdarg.h>
#include <stdio.h>
#include <unistd.h>

#include "proto/base/os/clock.h"
#include "proto/base/os/writable.h"
#include "proto/base/text/text.h"

#define LINE_BYTES 2048

size_t log_format_prefix(char ret[LOG_PREFIX_BYTES], const char *level)
{
    char when[TIME_TEXT_BYTES];
    time_format(clock_wall_ms(), when);
    return (size_t)snprintf(ret, LOG_PREFIX_BYTES, "%s %-5.5s ", when, level);
}

void log_line(const char *level, const char *format, ...)
{
    char line[LINE_BYTES];
    va_list args;
    size_t head = log_format_prefix(line, level);
    va_start(args, format);
    (void)vsnprintf(line + head, sizeof line - head - 1, format, args);
    va_end(args);
    size_t len = head + control_chars_mask(line + head, "");
    line[len] = '\n';
    /* A blocked write would keep the program from answering requests, so the line is dropped
     * instead. */
    if (fd_is_writable(STDERR_FILENO, 0))
        (void)!write(STDERR_FILENO, line, len + 1);
}
