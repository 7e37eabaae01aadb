/* dev_log.h: log lines as `muster dev` shows them: shortened, and without routine messages. */
#ifndef CLIENT_CLI_UP_DEV_LOG_H
#define CLIENT_CLI_UP_DEV_LOG_H

#include "client/cli/up/up.h"

#define DEV_CLOCK_BYTES 32

/* Writes the local time of day, dimmed. */
void dev_log_format_clock(const struct cli *cli, char ret[DEV_CLOCK_BYTES]);
/* Logs a message of `muster dev` itself. For `muster up`, it writes an ordinary log line. */
void dev_log(const struct up *up, const char *level, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
/* Returns what to show for a line on a part's standard error: nothing, the line, or a text in
 * `room`. */
struct slice dev_log_reformat_or_drop(const struct cli *cli, struct slice line,
                                      char room[PIPE_BUF]);
/* Sets or clears `code_broken` if this log line of the worker says whether the application could
 * start. */
void dev_log_update_code_broken(struct up *up, struct slice line);
/* Whether a line of a worker that is not ready only repeats the application's first failure. The
 * worker keeps trying, but one stack trace is enough. */
bool dev_log_dedupe_startup_line(struct failed_start *first, struct slice line);

#endif
