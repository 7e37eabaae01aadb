/* stack_trace.h: uncaught errors. Many runtimes end their report of one with a stack trace or with
 * their version, and not with the line that says what went wrong. */
#ifndef WORKER_EXEC_STACK_TRACE_H
#define WORKER_EXEC_STACK_TRACE_H

#include "proto/base/slice.h"

/* Returns the line that says what went wrong, for a log that ends with its last line and without a
 * newline: that line itself, unless it is known to end the report of a runtime. */
struct slice stack_trace_reason(struct slice log);

#endif
