/* say.h: actions and operations as lines of text, as in golden traces. */
#ifndef TESTS_LIB_SAY_H
#define TESTS_LIB_SAY_H

#include "broker/core/core.h"
#include "proto/base/buf.h"

/* Names for things. Each function returns text that is valid until the 16th call after it. */
struct namer {
    void *ctx;
    const struct core *core;
    const char *(*job)(void *ctx, uint64_t id);
    const char *(*route)(void *ctx, route_t route);
    const char *(*session)(void *ctx, const uint8_t *id);
};

/* "w1 JOBS A.1 B.1"; nothing for uninteresting actions such as heartbeats. */
void say_action(struct buf *out, const struct namer *n, const struct action *a);
/* "why w1 results A.1: a later run of the job has replaced this one". */
void say_ignored(struct buf *out, const struct namer *n, const struct ignored *ignored);
/* "SUBMIT A B", "END A.1 completed". */
void say_op(struct buf *out, const struct namer *n, const struct op *op);
/* "store 3: MARK q/a/5 B; SUBMIT A B". */
void say_batch(struct buf *out, const struct namer *n, const struct batch *b);

#endif
