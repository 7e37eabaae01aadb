/* capture_buffer.h: the bytes kept of a command's output. worker/job_io/capture.h fills it, and
 * the live log reads it. */
#ifndef WORKER_LIB_HANDLER_CAPTURE_BUFFER_H
#define WORKER_LIB_HANDLER_CAPTURE_BUFFER_H

#include "proto/base/buf.h"

/* The numbers of remarks: one for each warning about reports, and one about killed processes. */
enum { CAPTURE_WARNINGS = 8, CAPTURE_REMARK_KILLED = CAPTURE_WARNINGS, CAPTURE_REMARKS };

struct capture {
    size_t limit;
    bool keep_end;         /* keep the last bytes instead of the first */
    uint64_t total;        /* the number of bytes that were ever added */
    struct buf bytes;      /* grows up to `limit`, or twice that if the end is kept */
    struct live_log *live; /* NULL: no other thread reads the output */
    /* A remark is a line that the worker itself adds. This has the position of each, plus 1; 0:
     * none. */
    uint64_t remarks[CAPTURE_REMARKS];
};

/* Returns the bytes that are kept, which are borrowed until more are added. */
static inline struct slice capture_kept_output(const struct capture *c)
{
    size_t len = c->bytes.len < c->limit ? c->bytes.len : c->limit;

    return len ? slice_of(c->bytes.data + (c->bytes.len - len), len) : slice_str("");
}

#endif
