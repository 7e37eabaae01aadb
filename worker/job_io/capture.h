/* capture.h: the output of a command: keeps the first or last bytes of a stream, and converts them
 * to a result. */
#ifndef WORKER_JOB_IO_CAPTURE_H
#define WORKER_JOB_IO_CAPTURE_H

#include "proto/base/buf.h"
#include "worker/lib/handler/capture_buffer.h"

/* Allocates nothing. If memory runs out later, fewer bytes are kept. */
void capture_init(struct capture *c, size_t limit, bool keep_end);
void capture_fini(struct capture *c);
/* Forgets everything that was added. */
void capture_reset(struct capture *c);
/* Adds the data, with muster's secrets masked (secrets.h). */
void capture_add(struct capture *c, const void *data, size_t len);
/* Whether more was added than is kept. */
bool capture_is_cut(const struct capture *c);
/* Adds a line from the worker itself, with its newline, which never counts as the command's last
 * line. It is remark number `at`, and is not repeated while it is still kept. Only allowed if the
 * end is kept. */
void capture_remark(struct capture *c, size_t at, struct slice line);

/* Converts a command's standard output to one msgpack value of at most `max` bytes in `out`: its
 * JSON value, or otherwise its text without trailing newlines. If it was cut, the text says so at
 * its end. Blank output gives no value. If a value was meant as JSON but could only be stored
 * approximately, perhaps as text, `why` says so; otherwise it is empty. Returns 0 or
 * MUSTER_ENOMEM. */
int capture_result(const struct capture *c, size_t max, struct buf *out, char *why,
                   size_t why_size);
/* Stores a msgpack value that is larger than `max` as text, and cuts that if necessary. With
 * `always_note`, even a text that fits ends with the note of a cut. Returns 0 or an error. */
int capture_cut(struct slice value, size_t max, bool always_note, struct buf *out);
/* Copies the last line that is visible on a terminal. Empty if there is none. */
void capture_last_line(const struct capture *c, char *out, size_t out_size);
/* Copies the line that says why the command failed, as it would be visible on a terminal: its last
 * one, or the error above a stack trace (stack_trace.h). Empty if there is none. */
void capture_reason(const struct capture *c, char *out, size_t out_size);

#endif
