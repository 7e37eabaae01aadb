/* row_hints.c: {"to": "ann"} to {"args": {"to": "ann"}}. */
#include "client/input/row_hints.h"

#include <stdio.h>

#include "proto/base/text/utf8.h"
#include "proto/json/json.h"
#include "proto/wire/wire.h"

#define LINE_MAX_BYTES (SIZE_MAX / 2) /* the line is in memory already */

/* Pairs of a map, without its head. */
struct pairs {
    struct buf bytes;
    uint32_t count;
};

static void put_pair(struct pairs *to, struct slice key, struct slice value)
{
    wire_str(&to->bytes, key);
    wire_raw(&to->bytes, value);
    to->count++;
}

/* False when there are args, or no data. */
static bool sort_pairs(struct slice line, row_hint_fn *judge, void *user, struct pairs *job,
                       struct pairs *data, struct slice *ret_first)
{
    bool any = false;
    struct wire_reader r = {line};
    struct wire_token map, key;
    struct slice value;
    if (wire_read(&r, &map) || map.kind != WIRE_MAP)
        return false;
    for (uint32_t i = 0; i < map.count; i++) {
        if (wire_read(&r, &key) || key.kind != WIRE_STR || wire_skip(&r, &value) ||
            slice_is(key.bytes, "args"))
            return false;
        enum row_hint_pair is = judge(user, key.bytes, value);
        if (is == PAIR_DATA && !any)
            *ret_first = key.bytes;
        any = any || is == PAIR_DATA;
        put_pair(is == PAIR_OF_JOB ? job : data, key.bytes, value);
    }
    return any;
}

/* Text that is too long ends with dots, and never within a character. */
static void copy_cut(struct slice text, char out[ROW_HINT_BYTES])
{
    static const char dots[] = "...";
    size_t at = 0, bytes;
    while (at < text.len && (bytes = utf8_sequence(slice_of(text.data + at, text.len - at))) &&
           at + bytes <= ROW_HINT_BYTES - sizeof dots)
        at += bytes;
    (void)snprintf(out, ROW_HINT_BYTES, "%.*s%s", (int)at, (const char *)text.data,
                   at < text.len ? dots : "");
}

static int write_example(const struct pairs *job, const struct pairs *data,
                         char out[ROW_HINT_BYTES])
{
    struct buf packed, text;
    buf_init(&packed, LINE_MAX_BYTES);
    buf_init(&text, LINE_MAX_BYTES);
    wire_map(&packed, job->count + 1);
    (void)buf_append(&packed, job->bytes.data, job->bytes.len);
    wire_cstr(&packed, "args");
    wire_map(&packed, data->count);
    (void)buf_append(&packed, data->bytes.data, data->bytes.len);
    int error = packed.error ? packed.error : msgpack_to_json(buf_slice(&packed), &text);
    if (!error)
        copy_cut(buf_slice(&text), out);
    buf_fini(&packed);
    buf_fini(&text);
    return error;
}

bool plain_row_example(struct slice line, row_hint_fn *judge, void *user, struct slice *ret_first,
                       char out[ROW_HINT_BYTES])
{
    struct pairs job = {.count = 0}, data = {.count = 0};
    buf_init(&job.bytes, LINE_MAX_BYTES);
    buf_init(&data.bytes, LINE_MAX_BYTES);
    bool good = sort_pairs(line, judge, user, &job, &data, ret_first) && !job.bytes.error &&
                !data.bytes.error && !write_example(&job, &data, out);
    buf_fini(&job.bytes);
    buf_fini(&data.bytes);
    return good;
}
