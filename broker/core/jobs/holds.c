/* holds.c: the hold that a handler requests with its snooze, and limit changes of single groups. */
#include "broker/core/jobs/inner.h"

struct op *add_group_limit_op(struct core *core, struct limit_change change)
{
    change.to.name = core_keep(core, change.to.name);
    change.to.group = core_keep(core, change.to.group);
    struct op *op = core_op(core, OP_GROUP_LIMIT);
    op->group_limit.change = change;
    unblock_mark_admissions_stale(core);
    return op;
}

void apply_handler_hold(struct core *core, const struct job *job, const struct run_end *end,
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
    if (end->hold == HOLD_GROUP && job->spec->group_key.len &&
        !job_group_is_unique_key(job->spec)) {
        change.to.scope = LIMIT_OF_GROUP;
        change.to.group = job->spec->group_key;
        (void)add_group_limit_op(core, change);
        return;
    }
    /* A kind has jobs in any queue, so only a key for all queues may put it on hold. */
    if (end->hold != HOLD_QUEUE && access_is_whole(access)) {
        change.to.scope = LIMIT_OF_KIND;
        change.to.name = lane->kind;
    }
    (void)limiter_change(core, &change);
}

struct hold hold_to_unix_time(const struct core *core, struct hold hold)
{
    uint64_t left_ms = core_ms_until(core, hold.until_ms);
    return left_ms ? (struct hold){core->wall_ms + left_ms, hold.by} : (struct hold){0};
}
