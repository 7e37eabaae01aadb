/* job_json.c: the job's map without long or constant values. */
#include "client/web/events/job_json.h"

#include "client/lib/reply_fields.h"
#include "client/web/request/redact.h"
#include "client/web/request/token_scope.h"
#include "muster/client.h"
#include "proto/model/job_state.h"
#include "proto/wire/map_writer.h"

#define RESULT_MAX 65536u /* larger ones are omitted */

/* Omits what was submitted, the attempts and the steps. */
static bool is_told(struct slice key, struct slice value)
{
    static const char *const others[] = {"args",     "meta",       "set_by",
                                         "attempts", "checkpoint", "steps"};
    for (size_t i = 0; i < sizeof others / sizeof others[0]; i++)
        if (slice_is(key, others[i]))
            return false;
    return value.len <= RESULT_MAX;
}

static int job_json(struct slice job, bool some_queues, struct buf *out)
{
    struct field_list pairs = field_pairs_of(job);
    struct slice key, value;
    struct buf told;
    buf_init(&told, JOB_JSON_MAX);
    struct map_writer map = wire_map_begin(&told);
    while (field_pair_next(&pairs, &key, &value))
        if (is_told(key, value))
            put_pair(&map, key, value);
    wire_map_end(&map);
    int error = told.error ? told.error : redact_for_reader(buf_slice(&told), some_queues, out);
    buf_fini(&told);
    return error;
}

static int job_json_watched(struct slice job, struct buf *out)
{
    struct buf part;
    buf_init(&part, job.len + 256);
    token_scope_write_watched_job(job, &part);
    int error = job_json(buf_slice(&part), false, out);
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

int job_texts_format(struct slice job, struct job_texts *texts)
{
    int error = job_json(job, false, &texts->whole);
    error = error ? error : job_json(job, true, &texts->limited);
    return error ? error : job_json_watched(job, &texts->watched);
}

void job_json_absent(uint64_t id, const char *told, struct buf *out)
{
    char text[MUSTER_ID_TEXT_BYTES];
    enum job_state last;
    bool ended = !job_state_parse(slice_str(told), &last) && last >= JOB_COMPLETED;
    const char *quote = ended ? "\"" : "";
    muster_id_format(id, text);
    (void)buf_printf(out, "{\"id\":\"%s\",\"state\":%s%s%s}", text, quote, ended ? told : "null",
                     quote);
}
