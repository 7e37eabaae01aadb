/* holds.c: what the hold of a handler holds, and how holds and limits are shown. */
#include "broker/core/jobs/inner.h"

void hold_for(struct core *core, const struct job *job, const struct run_end *end,
              const struct access *access)
{
    const struct lane *lane = lane_at(core, job->head.lane);
    uint64_t ms = end->has_delay ? end->delay_ms : job->spec->backoff.base_ms;
    if (ms == 0)
        return;
    struct limit_change change = {LIMIT_HOLD, {.scope = LIMIT_OF_QUEUE, .name = lane->queue->name}};
    change.to.hold.until_ms = core_smooth_ms(core) + (ms < HOLD_MAX_MS ? ms : HOLD_MAX_MS);
    change.to.hold.by = job->head.id;
    lane->queue->holds++;
    /* A kind has jobs in any queue, so only a key for all queues may hold it. */
    if (end->hold != HOLD_QUEUE && access_is_whole(access)) {
        change.to.scope = LIMIT_OF_KIND;
        change.to.name = lane->kind;
    }
    (void)limiter_change(core, &change);
}

struct hold hold_shown(const struct core *core, struct hold hold)
{
    uint64_t now = core_smooth_ms(core);
    if (hold.until_ms <= now)
        return (struct hold){0};
    return (struct hold){core->wall_ms + (hold.until_ms - now), hold.by};
}

void limit_answer(struct core *core, uint64_t after, route_t route, uint64_t request,
                  const struct limit_view *view)
{
    struct limit_view *copy = core_memory(core, after, sizeof *copy);
    if (!copy)
        return;
    *copy = *view;
    copy->row.name = core_copy(core, after, view->row.name);
    copy->row.group = core_copy(core, after, view->row.group);
    copy->row.hold = hold_shown(core, view->row.hold);
    struct action *a = core_emit_after(core, after, ACT_REPLY_LIMITS, route, request);
    a->limits.views = copy;
    a->limits.count = 1;
    a->limits.one = true;
}
