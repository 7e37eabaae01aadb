/* checkpoints.c: checks that a run gets a checkpoint of its own job, and none older than the last
 * that was acknowledged. */
#include "tests/sim/oracle/inner.h"

static uint64_t checkpoint_rank_at(struct slice runs, struct slice numbers, uint32_t at)
{
    return (uint64_t)slice_u32_at(runs, at) << 32 | slice_u32_at(numbers, at);
}

void on_checkpoint(struct oracle *o, const struct msg_checkpoint *m)
{
    struct msg_checkpoint rest = *m;
    for (uint32_t i = 0; i < m->ids.len / sizeof(uint64_t); i++) {
        struct seen_job *j = find_or_add_job(o, slice_u64_at(m->ids, i));
        struct seen_checkpoint *c = alloc_in_arena(o, sizeof *c);
        *c = (struct seen_checkpoint){
            .older = j->checkpoint,
            .rank = checkpoint_rank_at(m->runs, m->numbers, i),
            .value = copy_to_arena(o, column_shift(&rest.lengths, &rest.values))};
        j->checkpoint = c;
    }
}

/* If the run has lost its lease, the broker may acknowledge a checkpoint without storing it. */
void on_checkpoint_ack(struct oracle *o, const struct msg_checkpoint_ack *m)
{
    for (uint32_t i = 0; i < m->ids.len / sizeof(uint64_t); i++) {
        struct seen_job *j = find_or_add_job(o, slice_u64_at(m->ids, i));
        uint64_t rank = checkpoint_rank_at(m->runs, m->numbers, i);
        if (j->run && j->run->number == slice_u32_at(m->runs, i) && lease_holds(o, j->run) &&
            rank > j->acked_checkpoint)
            j->acked_checkpoint = rank;
    }
}

void check_start_checkpoint(const struct oracle *o, const struct start *start)
{
    const struct seen_job *j = start->job;
    uint64_t rank = 0;
    for (const struct seen_checkpoint *c = j->checkpoint; c; c = c->older)
        if (c->rank > rank && slice_eq(c->value, start->checkpoint))
            rank = c->rank;
    if (start->checkpoint.len && !rank)
        fail_promise(o, PROMISE_CHECKPOINT, j->id, "gets a checkpoint that it has never written");
    if (rank < j->acked_checkpoint && !may_have_received_order(j, FROM_START))
        fail_promise(o, PROMISE_CHECKPOINT, j->id,
                     "gets number %u of run %u, and number %u of run %u was acknowledged",
                     (uint32_t)rank, (uint32_t)(rank >> 32), (uint32_t)j->acked_checkpoint,
                     (uint32_t)(j->acked_checkpoint >> 32));
}
