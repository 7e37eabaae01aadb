/* app_large_values.c: finds oversized arrays and objects in a line by counting brackets, without
 * parsing them, and turns them into strings. */
#include "worker/app/app_large_values.h"

#include "proto/json/json.h"

static void append_as_json_string(struct slice value, struct buf *out)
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

struct slice app_stringify_oversized_json_values(struct slice line, size_t max_bytes,
                                                 struct buf *out)
{
    size_t copied = 0, from = 0, depth = 0;

    if (line.len / JSON_GROWTH <= max_bytes)
        return line;
    for (size_t at = 0; at < line.len;) {
        uint8_t c = line.data[at];

        at = c == '"' ? json_string_end((const char *)line.data, line.len, at) : at + 1;
        if (c == '[' || c == '{') {
            depth++;
            if (depth == 2)
                from = at - 1;
        }
        if ((c != ']' && c != '}') || !depth)
            continue;
        depth--;
        if (depth != 1)
            continue;
        struct slice value = slice_of(line.data + from, at - from);
        if (json_least(value) <= max_bytes)
            continue;
        (void)buf_append(out, line.data + copied, from - copied);
        append_as_json_string(value, out);
        copied = at;
    }
    if (!copied || buf_append(out, line.data + copied, line.len - copied))
        return line;
    return buf_slice(out);
}
