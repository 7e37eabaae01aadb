/* failure_handlers.c: submits the on_failure handler of a job that has failed for good or, with
 * handle_cancelled, was cancelled or has expired. The handler is stored in the same commit as that
 * change, so there is exactly one, whatever crashes. */
#include <stdio.h>

#include "broker/core/clients/inner.h"
#include "broker/core/hooks.h"
#include "proto/base/text/text.h"
#include "proto/base/text/utf8.h"

#define ESCAPE_BYTES 6   /* \u001b */
#define CODE_BYTES   256 /* the code's share of a meta; the message gets the rest */

/* Escapes as much of the text for JSON as fits into `room` bytes, and returns how many it used. */
static size_t json_escape_truncated(struct slice text, char *out, size_t room)
{
    size_t used = 0;
    for (size_t len; text.len > 0; text = slice_of(text.data + len, text.len - len)) {
        char one[ESCAPE_BYTES + 1] = "\\ufffd";
        uint8_t c = text.data[0];
        len = utf8_sequence(text);
        if (c == '"' || c == '\\' || c == '\n')
            (void)snprintf(one, sizeof one, "\\%c", c == '\n' ? 'n' : c);
        else if (c < ' ')
            (void)snprintf(one, sizeof one, "\\u%04x", c);
        else if (len)
            (void)snprintf(one, sizeof one, "%.*s", (int)len, (const char *)text.data);
        if (len == 0)
            len = 1; /* skips the invalid byte */
        size_t bytes = strlen(one);
        if (used + bytes > room)
            break;
        memcpy(out + used, one, bytes);
        used += bytes;
    }
    return used;
}

/* Writes the handler's meta as JSON. `out` has room for META_MAX_BYTES and a NUL. */
static struct slice format_failure_meta(uint64_t id, struct slice code, struct slice message,
                                        char *out)
{
    static const char between[] = "\",\"message\":\"", end[] = "\"}";
    char id_text[JOB_ID_TEXT_BYTES];
    job_id_format(id, id_text);
    size_t used = (size_t)snprintf(out, META_MAX_BYTES, "{\"id\":\"%s\",\"code\":\"", id_text);
    used += json_escape_truncated(code, out + used, CODE_BYTES);
    used += (size_t)snprintf(out + used, sizeof between, "%s", between);
    used += json_escape_truncated(message, out + used, META_MAX_BYTES - used - strlen(end));
    used += (size_t)snprintf(out + used, sizeof end, "%s", end);
    return slice_of(out, used);
}

/* The handler has the failed job's args, so its own defaults may only shorten their retention. */
static void inherit_retention(struct job_spec *handler, const struct job_spec *failed)
{
    _Static_assert(RETAIN_FOR_UNSET > DELAY_MAX_MS, "an unset retain_for counts as the longest");
    if (handler->retain_for_ms <= failed->retain_for_ms)
        return;
    handler->retain_for_ms = failed->retain_for_ms;
    handler->of_kind &= ~JOB_OPTION_BIT(JOB_OPTION_retain_for);
    handler->of_queue &= ~JOB_OPTION_BIT(JOB_OPTION_retain_for);
}

bool failure_handler_submit(struct core *core, const struct job *failed, struct slice code,
                            struct slice message, bool stopping)
{
    char meta[META_MAX_BYTES + 1], group[HANDLER_GROUP_BYTES];
    struct slice queue = lane_at(core, failed->head.lane)->queue->name;
    struct lane *lane = lane_find_or_create(core, queue, failed->spec->on_failure);
    if (!lane) {
        core_emit(core, ACT_NO_FAILURE_HANDLER, 0, 0)->number = failed->head.id;
        return false;
    }
    struct job_request asked = job_request_empty();
    asked.said = JOB_OPTION_BIT(JOB_OPTION_priority) | JOB_OPTION_BIT(JOB_OPTION_meta) |
                 JOB_OPTION_BIT(JOB_OPTION_on_failure);
    asked.spec.meta = format_failure_meta(failed->head.id, code, message, meta);
    asked.spec.traceparent = failed->spec->traceparent;
    defaults_apply_to_request(core, queue, lane->kind, PURPOSE_CLEANUP, &asked);
    inherit_retention(&asked.spec, failed->spec);
    asked.spec.ordered = stopping;
    if (asked.expires_in_ms)
        asked.spec.expires_ms = core->wall_ms + asked.expires_in_ms;
    struct own_job job = {.id = core_draw_ids(core, 1),
                          .lane = lane,
                          .priority = failed->head.priority,
                          .replaces = true,
                          .due_ms = core->wall_ms + asked.delay_ms,
                          .spec = spec_take(core, &asked.spec),
                          .failed = &failed->head};
    if (stopping)
        job.group = core_keep(core, handler_group_name(failed->head.id, group));
    if (job.spec)
        submit_own(core, &job);
    return true;
}
