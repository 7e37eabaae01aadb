/* lines.c: reads into a buffer, and returns it line by line. */
#include "client/input/lines.h"

#include <errno.h>
#include <unistd.h>

#include "proto/base/text/encoding_detect.h"

#define READ_BYTES 65536

void lines_init(struct lines *l, int fd, size_t line_max)
{
    *l = (struct lines){.fd = fd, .separator = '\n', .line_max = line_max};
    buf_init(&l->buf, line_max + 2 * READ_BYTES);
}

void lines_split_at_nul(struct lines *l)
{
    l->separator = '\0';
    l->begun = true;
}

void lines_fini(struct lines *l)
{
    buf_fini(&l->buf);
}

/* Reads more after the existing data. */
static int fill(struct lines *l)
{
    if (l->at > 0) {
        memmove(l->buf.data, l->buf.data + l->at, l->buf.len - l->at);
        l->buf.len -= l->at;
        l->at = 0;
    }
    uint8_t *to = buf_reserve(&l->buf, READ_BYTES);
    if (!to)
        return MUSTER_ENOMEM;
    ssize_t got;
    do
        got = read(l->fd, to, READ_BYTES);
    while (got < 0 && errno == EINTR);
    if (got < 0)
        return MUSTER_EIO;
    l->end = got == 0;
    l->buf.len += (size_t)got;
    return 0;
}

/* Returns the next separator in the buffer, or NULL. */
static uint8_t *find_separator(const struct lines *l, size_t from)
{
    size_t left = l->buf.len - from;
    return left ? memchr(l->buf.data + from, l->separator, left) : NULL;
}

/* Reads enough to recognize the file's encoding, but not beyond the first line, because the rest of
 * a stream may arrive late. */
static int begin(struct lines *l)
{
    int error = 0;
    while (!error && !l->end && l->buf.len < ENCODING_CHECK_BYTES && !find_separator(l, 0))
        error = fill(l);
    if (error)
        return error;
    struct slice text = buf_slice(&l->buf);
    l->other = encoding_check_and_skip_bom(&text);
    if (l->other)
        return MUSTER_EINVAL;
    l->offset = l->at = l->buf.len - text.len;
    l->begun = true;
    return 0;
}

int lines_ahead(struct lines *l, struct slice *ret_text)
{
    int error = l->begun ? 0 : begin(l);
    *ret_text = error ? SLICE_EMPTY : slice_of(l->buf.data + l->at, l->buf.len - l->at);
    return error;
}

/* Skips the rest of a line that is too long. */
static int skip_line(struct lines *l)
{
    for (;;) {
        uint8_t *separator = find_separator(l, l->at);
        size_t next = separator ? (size_t)(separator - l->buf.data) + 1 : l->buf.len;
        l->offset += next - l->at;
        l->at = next;
        if (separator || l->end)
            return MUSTER_ETOOBIG;
        int error = fill(l);
        if (error)
            return error;
    }
}

int lines_next(struct lines *l, struct slice *ret_line)
{
    size_t seen = 0; /* bytes of this line without a separator */
    int error = l->begun ? 0 : begin(l);
    if (error)
        return error;
    for (;;) {
        uint8_t *separator = find_separator(l, l->at + seen);
        size_t len = (separator ? (size_t)(separator - l->buf.data) : l->buf.len) - l->at;
        if (len > l->line_max) {
            l->number++;
            return skip_line(l);
        }
        if (separator || (l->end && len > 0)) {
            *ret_line = slice_of(l->buf.data + l->at, len);
            l->at += len + (separator != NULL);
            l->offset += len + (separator != NULL);
            l->number++;
            return 0;
        }
        if (l->end)
            return MUSTER_ENOTFOUND;
        seen = len;
        error = fill(l);
        if (error)
            return error;
    }
}
