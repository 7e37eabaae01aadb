/* job_json.c: formats a job for event streams, without the values that are long or never change. */
#include "client/web/events/job_json.h"

#include "client/lib/reply_fields.h"
#include "client/web/request/redact.h"
#include "client/web/request/token_scope.h"
#include "muster/client.h"
#include "proto/model/job_state.h"
#include "proto/wire/map_writer.h"

/* Whether streams include this field of a job. They omit what was submitted, the attempts, the
 * checkpoint, the steps, and large values. */
static bool is_streamed_field(struct slice key, struct slice value)
{
    static const char *const others[] = {"args",       "meta",  "set_by", "attempts",
                                         "checkpoint", "steps", "cut"};
    for (size_t i = 0; i < sizeof others / sizeof others[0]; i++)
        if (slice_is(key, others[i]))
            return false;
    return value.len <= STREAMED_VALUE_MAX;
}

static int format_streamed_job(struct slice job, struct slice cut, const struct access *within,
                               struct buf *out)
{
    struct field_list pairs = field_pairs_of(job);
    struct slice key, value;
    struct buf fields;
    buf_init(&fields, JOB_JSON_MAX);
    struct map_writer map = wire_map_begin(&fields);
    while (field_pair_next(&pairs, &key, &value))
        if (is_streamed_field(key, value) &&
            !(slice_is(key, "result") && field_value(cut, "result").len))
            put_raw_pair(&map, key, value);
    wire_map_end(&map);
    int error =
        fields.error ? fields.error : redact_to_json_for_scope(buf_slice(&fields), within, out);
    buf_fini(&fields);
    return error;
}

static int format_job_for_watch_token(struct slice job, struct buf *out)
{
    struct buf part;
    buf_init(&part, job.len + 256);
    token_scope_write_watch_fields(job, &part);
    int error = format_streamed_job(buf_slice(&part), field_value(job, "cut"), &access_none, out);
    buf_fini(&part);
    return error;
}

void job_texts_init(struct job_texts *texts)
{
    buf_init(&texts->whole, JOB_JSON_MAX);
    buf_init(&texts->limited, JOB_JSON_MAX);
    buf_init(&texts->watched, JOB_JSON_MAX);
}

void job_texts_fini(struct job_texts *texts)
{
    buf_fini(&texts->whole);
    buf_fini(&texts->limited);
    buf_fini(&texts->watched);
}

/* All restricted readers share a text, so it has only what any of them may see. */
int job_texts_format(struct slice job, struct job_texts *texts)
{
    struct slice cut = field_value(job, "cut");
    int error = format_streamed_job(job, cut, NULL, &texts->whole);
    error = error ? error : format_streamed_job(job, cut, &access_none, &texts->limited);
    return error ? error : format_job_for_watch_token(job, &texts->watched);
}

void job_json_format_missing(uint64_t id, const char *last_event, struct buf *out)
{
    char text[MUSTER_ID_TEXT_BYTES];
    enum job_state last;
    bool ended = !job_state_parse(slice_str(last_event), &last) && last >= JOB_COMPLETED;
    const char *quote = ended ? "\"" : "";
    muster_id_format(id, text);
    (void)buf_printf(out, "{\"id\":\"%s\",\"state\":%s%s%s}", text, quote,
                     ended ? last_event : "null", quote);
}
