/* stack_trace.h: uncaught errors. Many runtimes end their report of one with a stack trace or with
 * their version, and not with the line that says what went wrong. */
#ifndef WORKER_JOB_IO_STACK_TRACE_H
#define WORKER_JOB_IO_STACK_TRACE_H

#include "proto/base/slice.h"

/* Returns the line of the log that says what went wrong. That is the last line, unless the log ends
 * with the report of a known runtime. The log must not end with a newline. */
struct slice stack_trace_find_error_line(struct slice log);

#endif
