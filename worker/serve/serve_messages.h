/* serve_messages.h: error texts and log lines about the processes of --serve. */
#ifndef WORKER_SERVE_SERVE_MESSAGES_H
#define WORKER_SERVE_SERVE_MESSAGES_H

#include "worker/serve/serve_child.h"

/* Writes how the process ended, such as "exit status 3". */
void serve_describe_exit(const struct serve_child *c, char *out, size_t out_size);
/* Writes why the process could not be started. */
void serve_describe_start_failure(const struct serve_child *c, char *out, size_t out_size);

/* Logs a message about the process, unless the worker is stopping. */
void serve_log_child_problem(const struct serve_child *c, const char *what);
/* Logs that a process has ended unexpectedly although its command works, and when it starts
 * again. */
void serve_log_exit(const struct serve_child *c, uint64_t now_ms);
/* Logs that the process wrote this to standard output while it had no job. */
void serve_log_stray_output(const struct serve_child *c, const char *excerpt);

#endif
