/* decoder.h: a file as UTF-8, part by part, whether or not it is gzipped or in another encoding. */
#ifndef CLIENT_INPUT_DECODER_H
#define CLIENT_INPUT_DECODER_H

#include <iconv.h>

#include "proto/base/buf.h"
#include "proto/base/err.h"

#define DECODER_WHY_BYTES 600

struct decoder {
    struct unpacker *file;
    const char *encoding; /* NULL: UTF-8, which is not checked here */
    iconv_t converter;    /* with an encoding */
    size_t unit;          /* bytes of its shortest character */
    struct buf raw;       /* read, and not yet converted */
    struct buf text;      /* bytes that the encoding does not have become 0xff */
    size_t at;            /* in text; the reader moves it */
    bool end;             /* text has all the rest */
    char why[DECODER_WHY_BYTES];
};

/* Reads the beginning, without a byte-order mark; that mark overrides `encoding` (may be NULL).
 * `fd` is borrowed. Errors are explained in `why`. Call decoder_close() in any case. */
int decoder_open(struct decoder *d, int fd, const char *encoding) MUSTER_MUSTCHECK;
void decoder_close(struct decoder *d);
/* Adds to the text, or sets `end`. Earlier slices become invalid. */
int decoder_read_more(struct decoder *d) MUSTER_MUSTCHECK;
/* Writes `why`, and returns the error. */
int decoder_fail(struct decoder *d, int error, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
/* Explains in `why` that a line is not text, and how it reads in the likely encoding. Returns
 * MUSTER_EINVAL. */
int decoder_refuse_non_text(struct decoder *d, struct slice line);

/* The text from `at` on. A newline follows it, so that loops need not check for its end. */
static inline struct slice decoder_unread_text(const struct decoder *d)
{
    return slice_of(d->text.data + d->at, d->text.len - d->at);
}

#endif
