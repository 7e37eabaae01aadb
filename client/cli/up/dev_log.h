/* dev_log.h: log lines as `muster dev` shows them: short, and without routine. */
#ifndef CLIENT_CLI_UP_DEV_LOG_H
#define CLIENT_CLI_UP_DEV_LOG_H

#include "client/cli/up/up.h"

#define DEV_CLOCK_BYTES 32

/* Writes the local time of day, dimmed. */
void dev_log_clock(const struct cli *cli, char ret[DEV_CLOCK_BYTES]);
/* A line of our own. For `muster up`, it is an ordinary log line. */
void dev_log(const struct up *up, const char *level, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
/* Returns what to show for a line on a part's standard error: nothing, the line, or a text in
 * `room`. */
struct slice dev_log_filter(const struct cli *cli, struct slice line, char room[PIPE_BUF]);
/* Sets `code_broken` if this line of the worker tells how a start of the application went. */
void dev_log_note_start(struct up *up, struct slice line);
/* Whether a line of a worker that is not ready only repeats the application's first failure. The
 * worker keeps trying, but one stack trace is enough. */
bool dev_log_is_repeat(struct failed_start *first, struct slice line);

#endif
