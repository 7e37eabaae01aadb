/* pairs.h: writes key-value pairs for maps in replies. The buffer keeps the first error. */
#ifndef BROKER_RUN_OUT_PAIRS_H
#define BROKER_RUN_OUT_PAIRS_H

#include "proto/base/text/text.h"
#include "proto/wire/wire.h"

static inline void put_number(struct buf *out, const char *key, uint64_t value)
{
    wire_cstr(out, key);
    wire_uint(out, value);
}

/* nil if it is unknown. */
static inline void put_known(struct buf *out, const char *key, bool known, uint64_t value)
{
    wire_cstr(out, key);
    if (known)
        wire_uint(out, value);
    else
        wire_nil(out);
}

/* nil for 0. */
static inline void put_some(struct buf *out, const char *key, uint64_t value)
{
    put_known(out, key, value != 0, value);
}

static inline void put_bool(struct buf *out, const char *key, bool value)
{
    wire_cstr(out, key);
    wire_bool(out, value);
}

static inline void put_float(struct buf *out, const char *key, double value)
{
    wire_cstr(out, key);
    wire_float(out, value);
}

/* nil for an empty text. */
static inline void put_text(struct buf *out, const char *key, struct slice text)
{
    wire_cstr(out, key);
    if (text.len)
        wire_str(out, text);
    else
        wire_nil(out);
}

/* RFC 3339; nil for 0. */
static inline void put_time(struct buf *out, const char *key, uint64_t unix_ms)
{
    char text[TIME_TEXT_BYTES];
    if (unix_ms)
        time_format(unix_ms, text);
    put_text(out, key, unix_ms ? slice_str(text) : SLICE_EMPTY);
}

/* A job's ID as people see it; nil for 0. */
static inline void put_id(struct buf *out, uint64_t id)
{
    char text[JOB_ID_TEXT_BYTES];
    job_id_format(id, text);
    wire_cstr(out, id ? text : NULL);
}

#endif
