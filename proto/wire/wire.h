/* wire.h: encodes and decodes messages. Only wire.c includes msgpack.h.
 *
 * A frame is one msgpack array of four elements: [type, version, request, {key: value, ...}].
 * Decoding allocates nothing, borrows from the frame, and checks every length against the rest of
 * it before use. An absent field is empty but never NULL, so readers may add an offset of 0. */
#ifndef PROTO_WIRE_WIRE_H
#define PROTO_WIRE_WIRE_H

#include "proto/base/buf.h"
#include "proto/base/err.h"
#include "proto/base/wire_read.h"
#include "proto/wire/msg.h"

/* Returns 0, MUSTER_EPROTO, MUSTER_EVERSION, MUSTER_EUNKNOWN_TYPE, MUSTER_EUNKNOWN_FIELD or
 * MUSTER_ETOOBIG. On an error, `why` (not NULL, at least 128 bytes) names the field and the rule,
 * and msg->type and msg->request are set if they could be read, so that it can be answered. If the
 * message has a `count`, columns are checked against it; the sums of length columns are checked
 * against their bins. */
int wire_decode(struct slice frame, struct msg *msg, char *why, size_t why_size) MUSTER_MUSTCHECK;

/* Appends the frame to `out`. Returns 0 or the buffer's error. The fields are not checked, since
 * they are up to the sender. */
int wire_encode(struct buf *out, const struct msg *msg) MUSTER_MUSTCHECK;

/* Decodes a DETAIL map (an entry of a details column), which has no array or header. *ret is
 * unchanged after an error. */
int wire_decode_detail(struct slice bytes, struct msg_detail *ret) MUSTER_MUSTCHECK;
int wire_encode_detail(struct buf *out, const struct msg_detail *detail) MUSTER_MUSTCHECK;

/* Decodes a SCHEDULE map (an entry of SCHEDULE_PUT's schedules). `why` is as for wire_decode, or
 * NULL. After an error, *ret has what was read before it. */
int wire_decode_schedule(struct slice bytes, struct msg_schedule *ret, char *why,
                         size_t why_size) MUSTER_MUSTCHECK;
int wire_encode_schedule(struct buf *out, const struct msg_schedule *schedule) MUSTER_MUSTCHECK;

/* Iterates over a decoded STRS: start with *cursor = 0; returns false at the end. */
bool strs_next(const struct strs *strs, size_t *cursor, struct slice *ret);

/* ---- writing one value: for bodies, args and results ---- */

/* These append to a buf, which keeps the first error. */
void wire_nil(struct buf *out);
void wire_bool(struct buf *out, bool value);
void wire_uint(struct buf *out, uint64_t value);
void wire_int(struct buf *out, int64_t value);
void wire_float(struct buf *out, double value);
void wire_str(struct buf *out, struct slice text);
void wire_cstr(struct buf *out, const char *text); /* NULL becomes nil */
void wire_bin(struct buf *out, struct slice bytes);
void wire_array(struct buf *out, uint32_t count);
void wire_map(struct buf *out, uint32_t pairs);
void wire_raw(struct buf *out, struct slice value); /* a value that is already msgpack */

#endif
