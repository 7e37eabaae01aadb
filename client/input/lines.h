/* lines.h: reads a file line by line, with limited memory. */
#ifndef CLIENT_INPUT_LINES_H
#define CLIENT_INPUT_LINES_H

#include "proto/base/buf.h"
#include "proto/base/err.h"

struct lines {
    int fd; /* borrowed */
    char separator;
    struct buf buf;
    size_t at;       /* where the next line begins in buf */
    size_t line_max; /* maximum length; longer lines are skipped */
    uint64_t number; /* of the last returned line, from 1 */
    uint64_t offset; /* of the end of that line in the file */
    bool begun, end;
    const char *other; /* what the file is if it is not text, or NULL */
};

void lines_init(struct lines *l, int fd, size_t line_max);
/* Splits the input at NUL bytes instead of newlines. The encoding is not checked, and a byte-order
 * mark is kept. Call this before the first read. */
void lines_split_at_nul(struct lines *l);
void lines_fini(struct lines *l);
/* Returns data that was read but not returned yet, at first the beginning of the file; valid until
 * the next call. Errors as below. */
int lines_ahead(struct lines *l, struct slice *ret_text) MUSTER_MUSTCHECK;
/* Returns the next line without its end; valid until the next call. Returns 0; MUSTER_ENOTFOUND at
 * the end; MUSTER_ETOOBIG if it is longer than line_max (it is skipped, and counted); MUSTER_EINVAL
 * if the file is not text (see `other`); MUSTER_EIO with errno; MUSTER_ENOMEM. */
int lines_next(struct lines *l, struct slice *ret_line) MUSTER_MUSTCHECK;

#endif
