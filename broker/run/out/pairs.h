/* pairs.h: writes key-value pairs for maps in replies. The buffer keeps the first error. */
#ifndef BROKER_RUN_OUT_PAIRS_H
#define BROKER_RUN_OUT_PAIRS_H

#include "proto/base/text/text.h"
#include "proto/wire/map_writer.h"

/* RFC 3339; nil for 0. */
static inline void put_time(struct map_writer *map, const char *key, uint64_t unix_ms)
{
    char text[TIME_TEXT_BYTES];
    if (unix_ms)
        time_format(unix_ms, text);
    put_text(map, key, unix_ms ? slice_str(text) : SLICE_EMPTY);
}

/* A job's ID as people see it; nil for 0. */
static inline void put_id(struct buf *out, uint64_t id)
{
    char text[JOB_ID_TEXT_BYTES];
    job_id_format(id, text);
    wire_cstr(out, id ? text : NULL);
}

#endif
