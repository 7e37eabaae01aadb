/* capture_buffer.h: the bytes kept of a command's output. worker/exec/capture.h fills it, and
 * the live log reads it. */
#ifndef WORKER_LIB_HANDLER_CAPTURE_BUFFER_H
#define WORKER_LIB_HANDLER_CAPTURE_BUFFER_H

#include "proto/base/slice.h"

#define CAPTURE_REMARKS 8u

struct capture {
    size_t limit;
    bool keep_end; /* keep the last bytes instead of the first */
    uint64_t total;
    size_t len;
    uint8_t *bytes;                    /* limit bytes, or 2 * limit if the end is kept */
    struct live_log *live;             /* NULL: no other thread reads it */
    uint64_t remarks[CAPTURE_REMARKS]; /* position of each remark plus 1; 0: none */
};

/* The bytes that are kept. */
static inline struct slice capture_slice(const struct capture *c)
{
    size_t len = c->len < c->limit ? c->len : c->limit;

    return slice_of(c->bytes + (c->len - len), len);
}

#endif
