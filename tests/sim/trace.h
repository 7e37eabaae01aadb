/* trace.h: the trace of a seed, for people. Each line has the world's time in seconds, the process,
 * and what happened. */
#ifndef TESTS_SIM_TRACE_H
#define TESTS_SIM_TRACE_H

#include "tests/sim/world.h"

struct batch;
struct connection;
struct ignored;

/* The arguments of TRACE are evaluated only if the seed is traced. They must not draw random
 * numbers, or tracing would change the run. */
#define TRACE(who, ...) (world.checks.traces ? trace_line(who, __VA_ARGS__) : (void)0)

void trace_line(const struct process *who, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
/* Returns a job's name in the trace: the start of its args, or its ID. The buffer is reused after
 * 16 calls. */
const char *trace_job_name(uint64_t id);
const char *trace_outcome_name(uint8_t outcome);

/* These do nothing unless the seed is traced. */
void trace_plan(void);
void trace_frame(const struct process *who, const char *verb, const struct connection *c,
                 struct slice frame);
void trace_batch(const struct process *who, const struct batch *b);
/* The callback for core_options.ignored: prints an event that the core has ignored. */
void trace_ignored(void *ctx, const struct ignored *ignored);

#endif
