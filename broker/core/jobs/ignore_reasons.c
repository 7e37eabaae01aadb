/* ignore_reasons.c: the texts of the reasons why events are ignored, and the callback that reports
 * them. */
#include "broker/core/jobs/ignore_reasons.h"

#include "broker/core/jobs/inner.h"

const char *ignore_reason_text(enum ignore_reason why)
{
    static const char *const texts[WHY_COUNT] = {
        [WHY_NONE] = "",
#define WHY(symbol, text) [WHY_##symbol] = text,
#include "broker/core/jobs/ignore_reasons.def"
    };
    return why < WHY_COUNT ? texts[why] : "";
}

const char *event_name(enum event_type type)
{
    static const char *const names[EV_COUNT] = {
#define EVENT(symbol, name) [EV_##symbol] = #name,
#include "broker/core/event.def"
    };
    return type < EV_COUNT ? names[type] : "";
}

void call_ignored_hook(const struct core *core, enum ignore_reason why, uint64_t id, uint32_t run)
{
    const struct session *s = session_on(core, core->handling.route);
    const struct ignored ignored = {.why = why,
                                    .event = core->handling.event,
                                    .route = core->handling.route,
                                    .worker = s ? s->name : SLICE_EMPTY,
                                    .id = id,
                                    .run = run};
    core->options.ignored(core->options.ctx, &ignored);
}
