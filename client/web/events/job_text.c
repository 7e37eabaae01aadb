/* job_text.c: the job's map without long or constant values. */
#include "client/web/events/job_text.h"

#include "client/web/request/hide.h"
#include "client/web/request/scope.h"
#include "muster/client.h"
#include "proto/model/job_state.h"
#include "proto/wire/wire.h"

#define RESULT_MAX 65536u /* larger ones are omitted */

/* Omits what was submitted, and the attempts. */
static bool is_told(struct slice key, struct slice value)
{
    static const char *const others[] = {"args", "meta", "set_by", "attempts", "checkpoint"};
    for (size_t i = 0; i < sizeof others / sizeof others[0]; i++)
        if (slice_is(key, others[i]))
            return false;
    return value.len <= RESULT_MAX;
}

int job_text(struct slice job, struct buf *out)
{
    struct buf pairs, map;
    struct wire_reader r = {job};
    struct wire_token head, key;
    struct slice value;
    uint32_t count = 0;
    buf_init(&pairs, JOB_TEXT_MAX);
    buf_init(&map, JOB_TEXT_MAX);
    if (!wire_read(&r, &head) && head.kind == WIRE_MAP)
        for (uint32_t i = 0; i < head.count; i++) {
            if (wire_read(&r, &key) || key.kind != WIRE_STR || wire_skip(&r, &value))
                break;
            if (!is_told(key.bytes, value))
                continue;
            wire_str(&pairs, key.bytes);
            wire_raw(&pairs, value);
            count++;
        }
    wire_map(&map, count);
    (void)buf_append(&map, pairs.data, pairs.len);
    int error = map.error ? map.error : hide_to_json(buf_slice(&map), out);
    buf_fini(&pairs);
    buf_fini(&map);
    return error;
}

int job_text_watched(struct slice job, struct buf *out)
{
    struct buf part;
    buf_init(&part, job.len + 256);
    scope_watched(job, &part);
    int error = job_text(buf_slice(&part), out);
    buf_fini(&part);
    return error;
}

void job_text_absent(uint64_t id, const char *told, struct buf *out)
{
    char text[MUSTER_ID_TEXT_BYTES];
    enum job_state last;
    bool ended = !job_state_parse(slice_str(told), &last) && last >= JOB_COMPLETED;
    const char *quote = ended ? "\"" : "";
    muster_id_format(id, text);
    (void)buf_printf(out, "{\"id\":\"%s\",\"state\":%s%s%s}", text, quote, ended ? told : "null",
                     quote);
}
