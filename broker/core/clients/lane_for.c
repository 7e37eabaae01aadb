/* lane_for.c: finds or creates the lane of a new job, and warns if the job seems to be in the wrong
 * queue. */
#include "broker/core/clients/inner.h"

#define WARN_AGAIN_MS  600000u
#define CHECK_AGAIN_MS 1000u /* each check searches all sessions */

static struct lane *lane_create(struct core *core, struct slice queue, struct slice kind)
{
    if (core->lane_count >= LANES_MAX)
        return NULL; /* checked first, so that no queue is created without a lane */
    struct queue *q = queue_get(core, queue);
    struct lane *lane = q ? lane_new(core, q, kind, 0) : NULL;
    if (!lane)
        return NULL;
    if (!q->exists) {
        q->exists = true;
        struct op *op = core_op(core, OP_QUEUE);
        op->queue.name = q->name;
        op->queue.paused = q->paused;
    }
    struct op *op = core_op(core, OP_LANE);
    op->lane.lane = lane->number;
    op->lane.queue = q->name;
    op->lane.kind = lane->kind;
    lane->batch = q->batch = core->batch_last;
    return lane;
}

void warn_if_served_elsewhere(struct core *core, struct lane *lane)
{
    if (!lane || lane->servers > 0 || core->now_ms < lane->warn_ms)
        return;
    struct slice queues = format_queues_serving_kind(core, lane);
    lane->warn_ms = core->now_ms + (queues.len ? WARN_AGAIN_MS : CHECK_AGAIN_MS);
    if (!queues.len)
        return;
    struct action *a = core_emit(core, ACT_UNSERVED, 0, 0);
    a->event.queue = lane->queue->name;
    a->event.kind = lane->kind;
    a->event.text = queues;
}

struct lane *lane_find_or_create(struct core *core, struct slice queue, struct slice kind)
{
    struct lane *lane = lane_find(core, queue, kind);
    if (!lane)
        lane = lane_create(core, queue, kind);
    warn_if_served_elsewhere(core, lane);
    return lane;
}
