/* row_hints.c: rewrites a line such as {"to": "ann"} to {"args": {"to": "ann"}}, for an error
 * message. */
#include "client/input/row_hints.h"

#include <stdio.h>

#include "proto/base/text/utf8.h"
#include "proto/json/json.h"
#include "proto/wire/map_writer.h"

/* A larger line gets no example, which would take three more copies of it. */
#define LINE_MAX_BYTES (1u << 20)
/* A line with more pairs gets none either, since each key is checked for a misspelt option. */
#define LINE_MAX_PAIRS 1000

/* Copies each pair of the line to `job` or to `data`. Returns false if the line already has "args",
 * or has no data. */
static bool split_job_and_data_pairs(struct slice line, row_hint_fn *classify, void *user,
                                     struct map_writer *job, struct map_writer *data,
                                     struct slice *ret_first)
{
    bool any = false;
    struct wire_reader r = {line};
    struct wire_token map, key;
    struct slice value;
    if (wire_read(&r, &map) || map.kind != WIRE_MAP || map.count > LINE_MAX_PAIRS)
        return false;
    for (uint32_t i = 0; i < map.count; i++) {
        if (wire_read(&r, &key) || key.kind != WIRE_STR || wire_skip(&r, &value) ||
            slice_is(key.bytes, "args"))
            return false;
        enum row_hint_pair pair_class = classify(user, key.bytes, value);
        if (pair_class == PAIR_DATA && !any)
            *ret_first = key.bytes;
        any = any || pair_class == PAIR_DATA;
        put_raw_pair(pair_class == PAIR_OF_JOB ? job : data, key.bytes, value);
    }
    return any;
}

/* Copies the text. If it is too long, it is cut between two characters, and ends with "...". */
static void copy_truncated(struct slice text, char out[ROW_HINT_BYTES])
{
    static const char dots[] = "...";
    struct slice head = utf8_head(text, ROW_HINT_BYTES - sizeof dots);
    (void)snprintf(out, ROW_HINT_BYTES, "%.*s%s", SLICE_FMT(head), head.len < text.len ? dots : "");
}

static int format_job_with_args_example(struct map_writer *job, const struct map_writer *data,
                                        char out[ROW_HINT_BYTES])
{
    struct buf text;
    buf_init(&text, JSON_GROWTH * LINE_MAX_BYTES);
    wire_map_end(data);
    put_value(job, "args", buf_slice(data->out));
    wire_map_end(job);
    int error = job->out->error ? job->out->error : msgpack_to_json(buf_slice(job->out), &text);
    if (!error)
        copy_truncated(buf_slice(&text), out);
    buf_fini(&text);
    return error;
}

bool row_hint_write_example(struct slice line, row_hint_fn *classify, void *user,
                            struct slice *ret_first, char out[ROW_HINT_BYTES])
{
    struct buf job_bytes, data_bytes;
    buf_init(&job_bytes, LINE_MAX_BYTES);
    buf_init(&data_bytes, LINE_MAX_BYTES);
    struct map_writer job = wire_map_begin(&job_bytes), data = wire_map_begin(&data_bytes);
    bool good = split_job_and_data_pairs(line, classify, user, &job, &data, ret_first) &&
                !format_job_with_args_example(&job, &data, out) && !data_bytes.error;
    buf_fini(&job_bytes);
    buf_fini(&data_bytes);
    return good;
}
