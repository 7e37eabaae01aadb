/* error_normalize.h: reduces messages of the same fault to the same text. */
#ifndef PROTO_BASE_TEXT_ERROR_NORMALIZE_H
#define PROTO_BASE_TEXT_ERROR_NORMALIZE_H

#include <stdbool.h>

#include "proto/base/slice.h"

struct normalized_error {
    size_t len;
    bool lost_quoted_word; /* if so, different errors may now look alike */
};

/* Writes the message with # in place of numbers, IDs, quoted words, paths, mail addresses and URLs,
 * which differ from job to job. A URL keeps its host. `out` needs message.len bytes. */
struct normalized_error error_normalize(struct slice message, char *out);

#endif
