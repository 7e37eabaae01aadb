/* map_writer.c: reserves one byte for a map's header, and widens it if the map needs more. */
#include "proto/wire/map_writer.h"

#include <string.h>

#define FIXMAP       0x80
#define FIXMAP_PAIRS 15
#define MAP16        0xde
#define MAP32        0xdf

struct map_writer wire_map_begin(struct buf *out)
{
    struct map_writer map = {.out = out, .start = out->len};
    wire_map(out, 0);
    return map;
}

void wire_map_end(const struct map_writer *map)
{
    struct buf *out = map->out;
    size_t width = map->pairs <= FIXMAP_PAIRS ? 0 : map->pairs <= UINT16_MAX ? 2 : 4;
    if (out->error || (width && !buf_reserve(out, width)))
        return;
    uint8_t *header = out->data + map->start;
    if (!width) {
        *header = (uint8_t)(FIXMAP | map->pairs);
        return;
    }
    memmove(header + 1 + width, header + 1, out->len - map->start - 1);
    out->len += width;
    *header = width == 2 ? MAP16 : MAP32;
    for (size_t i = 0; i < width; i++)
        header[width - i] = (uint8_t)(map->pairs >> 8 * i);
}
