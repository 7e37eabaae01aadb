/* handlers.c: the jobs that handle failures, which name the failed job in their meta. */
#include "proto/base/text/text.h"
#include "tests/sim/oracle/inner.h"

struct seen_job *mark_failed_job_handled(struct oracle *o, struct slice meta)
{
    static const char begin[] = "{\"id\":\"";
    char text[JOB_ID_TEXT_BYTES] = "";
    uint64_t id;
    if (meta.len < sizeof begin + JOB_ID_TEXT_BYTES || memcmp(meta.data, begin, strlen(begin)) != 0)
        return NULL;
    memcpy(text, meta.data + strlen(begin), sizeof text - 1);
    if (job_id_parse(text, &id) != 0)
        fail_promise(o, PROMISE_HANDLERS, 0, "a handler's meta has no ID");
    struct seen_job *failed = find_or_add_job(o, id);
    failed->handled = true;
    return failed;
}

void check_failure_handler(const struct oracle *o, const struct start *start,
                           const struct seen_job *failed)
{
    const struct msg_submit *m = failed->origin ? failed->origin->options : NULL;
    if (m && (!slice_eq(m->on_failure, start->kind) || !slice_eq(m->queue, start->queue)))
        fail_promise(o, PROMISE_HANDLERS, failed->id, "gets a handler that it has not asked for");
    if (m && !m->debounce_ms && !slice_eq(failed->origin->args, start->args))
        fail_promise(o, PROMISE_HANDLERS, failed->id, "has a handler with other args");
}
