/* app_large_values.c: finds values by counting brackets. */
#include "worker/app/app_large_values.h"

#include "proto/json/json.h"
#include "proto/json/json_repair.h"

static void put_quoted(struct slice value, struct buf *out)
{
    uint8_t *room = buf_reserve(out, 2 * value.len + 2), *at = room;

    if (!room)
        return;
    *at++ = '"';
    for (size_t i = 0; i < value.len; i++) {
        if (value.data[i] == '"' || value.data[i] == '\\')
            *at++ = '\\';
        *at++ = value.data[i] < ' ' ? ' ' : value.data[i];
    }
    *at++ = '"';
    out->len += (size_t)(at - room);
}

struct slice app_large_quote(struct slice line, size_t most, struct buf *out)
{
    size_t copied = 0, from = 0, depth = 0;

    if (line.len / JSON_GROWTH <= most)
        return line;
    for (size_t at = 0; at < line.len;) {
        uint8_t c = line.data[at];

        at = c == '"' ? json_string_end((const char *)line.data, line.len, at) : at + 1;
        if ((c == '[' || c == '{') && ++depth == 2)
            from = at - 1;
        if ((c != ']' && c != '}') || !depth || --depth != 1)
            continue;
        struct slice value = slice_of(line.data + from, at - from);
        if (json_least(value) <= most)
            continue;
        (void)buf_append(out, line.data + copied, from - copied);
        put_quoted(value, out);
        copied = at;
    }
    if (!copied || buf_append(out, line.data + copied, line.len - copied))
        return line;
    return buf_slice(out);
}
