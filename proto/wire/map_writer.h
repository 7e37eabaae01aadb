/* map_writer.h: writes a msgpack map and counts its pairs. The buffer keeps the first error. */
#ifndef PROTO_WIRE_MAP_WRITER_H
#define PROTO_WIRE_MAP_WRITER_H

#include "proto/wire/wire.h"

struct map_writer {
    struct buf *out;
    size_t start; /* offset of the header */
    uint32_t pairs;
};

/* Starts a map at the end of `out`. Maps may nest; the inner one ends first. */
struct map_writer wire_map_begin(struct buf *out);
/* Writes the shortest header. This may move the pairs, so offsets into them become invalid. */
void wire_map_end(const struct map_writer *map);

/* Starts a pair. The caller appends exactly one value to the returned buffer. */
static inline struct buf *put_key(struct map_writer *map, const char *key)
{
    map->pairs++;
    wire_str(map->out, slice_str(key));
    return map->out;
}

static inline void put_number(struct map_writer *map, const char *key, uint64_t value)
{
    wire_uint(put_key(map, key), value);
}

/* Writes the value, or nil if it is not known. */
static inline void put_number_or_nil(struct map_writer *map, const char *key, bool known,
                                     uint64_t value)
{
    struct buf *out = put_key(map, key);
    if (known)
        wire_uint(out, value);
    else
        wire_nil(out);
}

/* Writes the value, or nil if it is 0. */
static inline void put_nonzero(struct map_writer *map, const char *key, uint64_t value)
{
    put_number_or_nil(map, key, value != 0, value);
}

static inline void put_bool(struct map_writer *map, const char *key, bool value)
{
    wire_bool(put_key(map, key), value);
}

static inline void put_float(struct map_writer *map, const char *key, double value)
{
    wire_float(put_key(map, key), value);
}

/* Writes the text, or nil if it is empty. */
static inline void put_text(struct map_writer *map, const char *key, struct slice text)
{
    struct buf *out = put_key(map, key);
    if (text.len)
        wire_str(out, text);
    else
        wire_nil(out);
}

/* Writes the string, or nil for NULL. */
static inline void put_cstr(struct map_writer *map, const char *key, const char *text)
{
    wire_cstr(put_key(map, key), text);
}

/* Copies a value that is msgpack already, or writes nil if it is empty. */
static inline void put_value(struct map_writer *map, const char *key, struct slice value)
{
    struct buf *out = put_key(map, key);
    if (value.len)
        wire_raw(out, value);
    else
        wire_nil(out);
}

/* Copies a pair that was read from another map. */
static inline void put_raw_pair(struct map_writer *map, struct slice key, struct slice value)
{
    map->pairs++;
    wire_str(map->out, key);
    wire_raw(map->out, value);
}

#endif
