/* pairs.h: writes key-value pairs for maps in replies. The buffer keeps the first error. */
#ifndef BROKER_RUN_OUT_PAIRS_H
#define BROKER_RUN_OUT_PAIRS_H

#include "broker/model/job_batch.h"
#include "broker/model/limit.h"
#include "proto/base/text/text.h"
#include "proto/model/rate.h"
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

/* {code, message}; nil if both are empty. */
static inline void put_error(struct map_writer *map, struct slice code, struct slice message)
{
    struct buf *out = put_key(map, "error");
    if (!code.len && !message.len) {
        wire_nil(out);
        return;
    }
    struct map_writer inner = wire_map_begin(out);
    put_text(&inner, "code", code);
    put_text(&inner, "message", message);
    wire_map_end(&inner);
}

/* Names with commas between, as an array. */
static inline void put_job_batch_names(struct buf *out, struct slice names)
{
    wire_array(out, job_batch_names_count(names));
    while (names.len)
        wire_str(out, job_batch_names_shift(&names));
}

/* As in a limit and in a group. The hold's time is Unix ms. */
static inline void put_limit_and_hold(struct map_writer *map, const struct limit *l,
                                      const struct hold *hold)
{
    char rate[RATE_TEXT_BYTES] = "";
    if (l->rate_count)
        rate_format(l->rate_count, l->rate_period_ms, rate);
    put_number_or_nil(map, "concurrency", l->capped, l->concurrency);
    put_text(map, "rate", slice_str(rate));
    put_nonzero(map, "burst", l->burst);
    put_time(map, "held_until", hold->until_ms);
    put_id(put_key(map, "held_by"), hold->by);
}

#endif
