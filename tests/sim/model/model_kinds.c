/* model_kinds.c: compares the store's counts of each lane with the model's jobs, and their sums
 * with the counters of the queues. */
#include "tests/sim/model/model_kinds.h"

static uint64_t count_known_jobs(const struct model *m, uint32_t lane)
{
    uint64_t count = 0;
    LIST_FOREACH (it, &m->alive)
        count += CONTAINER_OF(it, const struct known_job, link)->lane == lane;
    return count;
}

static void check_lane(const struct model *m, const struct lane_info *info, bool counting)
{
    const struct lane_counts *c = &info->counts;
    uint64_t counted = c->ready + c->scheduled + c->blocked + c->parked;
    uint64_t known = count_known_jobs(m, info->lane);
    if (counted > known || (counted < known && !counting))
        model_fail("lane %u has %llu jobs, but the store has counted %llu", info->lane,
                   (unsigned long long)known, (unsigned long long)counted);
}

static void check_sums(const struct model *m, const struct op *lanes, const struct queue_info *q)
{
    struct lane_counts sum = {0};
    for (uint32_t i = 0; i < lanes->lanes.count; i++) {
        const struct lane_info *info = &lanes->lanes.infos[i];
        if (!slice_is(q->name, queue_names[m->lanes[info->lane].queue]))
            continue;
        sum.ready += info->counts.ready;
        sum.scheduled += info->counts.scheduled;
        sum.blocked += info->counts.blocked;
        sum.parked += info->counts.parked;
        sum.failing += info->counts.failing;
    }
    const struct queue_counters *c = &q->counters;
    if (sum.ready != c->ready || sum.scheduled != c->scheduled || sum.blocked != c->blocked ||
        sum.parked != c->parked || sum.failing != c->failing)
        model_fail("the kinds of %.*s do not add up to the queue's counts", SLICE_FMT(q->name));
}

static const struct op *find_op(const struct batch *b, enum op_type type)
{
    for (const struct op *op = b->ops; op < b->ops + b->op_count; op++)
        if (op->type == type)
            return op;
    return NULL;
}

void model_kinds_check_batch(const struct model *m, const struct batch *b)
{
    const struct op *lanes = find_op(b, OP_LANES), *queues = find_op(b, OP_QUEUES);
    if (!lanes)
        return;
    for (uint32_t i = 0; i < lanes->lanes.count; i++)
        check_lane(m, &lanes->lanes.infos[i], lanes->lanes.counting);
    for (uint32_t i = 0; queues && !lanes->lanes.counting && i < queues->queues.count; i++)
        check_sums(m, lanes, &queues->queues.infos[i]);
}
