/* trace.h: what happens, as lines for people: the world's time in seconds, who, and what. */
#ifndef TESTS_SIM_TRACE_H
#define TESTS_SIM_TRACE_H

#include "tests/sim/world.h"

struct batch;
struct connection;
struct ignored;

/* Its arguments are evaluated only if the seed is traced, so they must not throw dice. */
#define TRACE(who, ...) (world.scrutiny.traces ? trace_line(who, __VA_ARGS__) : (void)0)

void trace_line(const struct process *who, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
/* A job's name: what its args begin with, or its ID. Valid until the 16th call after this. */
const char *trace_job(uint64_t id);
const char *trace_outcome(uint8_t outcome);

/* These do nothing unless the seed is traced. */
void trace_plan(void);
void trace_frame(const struct process *who, const char *verb, const struct connection *c,
                 struct slice frame);
void trace_batch(const struct process *who, const struct batch *b);
/* For the core's options. */
void trace_ignored(void *ctx, const struct ignored *ignored);

#endif
