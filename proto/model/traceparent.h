/* traceparent.h: trace context in the format of W3C Trace Context. */
#ifndef PROTO_MODEL_TRACEPARENT_H
#define PROTO_MODEL_TRACEPARENT_H

#include "proto/base/slice.h"

/* Returns NULL for a valid traceparent, and otherwise what is wrong with it, for people. */
const char *traceparent_check(struct slice text);

#endif
