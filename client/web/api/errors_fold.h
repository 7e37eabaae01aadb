/* errors_fold.h: reduces messages of the same fault to the same text. */
#ifndef CLIENT_WEB_API_ERRORS_FOLD_H
#define CLIENT_WEB_API_ERRORS_FOLD_H

#include "proto/base/slice.h"

/* Writes the message with # in place of numbers, IDs and quoted words, which differ from job to
 * job. `out` needs message.len bytes. Returns the length. */
size_t error_fold(struct slice message, char *out);

#endif
