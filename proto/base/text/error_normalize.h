/* error_normalize.h: reduces messages of the same fault to the same text. */
#ifndef PROTO_BASE_TEXT_ERROR_NORMALIZE_H
#define PROTO_BASE_TEXT_ERROR_NORMALIZE_H

#include "proto/base/slice.h"

/* Writes the message with # in place of numbers, IDs and quoted words, which differ from job to
 * job. `out` needs message.len bytes. Returns the length. */
size_t error_normalize(struct slice message, char *out);

#endif
