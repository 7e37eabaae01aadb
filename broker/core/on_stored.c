/* on_stored.c: a batch is durable. Handles the answers of its operations in order, then sends
 * whatever was waiting for it. */
#include "broker/core/requests/inner.h"

void on_stored_mark(struct core *core, struct op *op)
{
    struct lane *lane = lane_at(core, op->mark.lane);
    struct band *band = lane ? lane->bands[op->mark.priority] : NULL;
    if (!band || op->mark.seq <= band->mark_stored)
        return;
    band->mark_stored = op->mark.seq;
    band_refresh(core, band);
    core->dispatch_wanted = true;
}

static void take_batch(struct core *core, struct batch *b)
{
    for (uint32_t i = 0; i < core->in_flight_count; i++)
        if (core->in_flight[i] == b) {
            core->in_flight_count--;
            memmove(&core->in_flight[i], &core->in_flight[i + 1],
                    (core->in_flight_count - i) * sizeof core->in_flight[0]);
            break;
        }
    core->stored = b;
    if (core->ends_due_ms) /* whoever is answered now may soon bring the next commit */
        core_start_end_delay(core);
    core->read_cost -= b->read_cost;
}

static void release_held(struct core *core, struct batch *b)
{
    struct held_actions *held = b->held;
    for (uint32_t i = 0; held && i < held->count; i++) {
        struct action *a = core_emit(core, held->items[i].type, 0, 0);
        *a = held->items[i];
        if (a->type == ACT_WORKER_WELCOME)
            hello_welcomed(core, a);
    }
}

static bool writes(const struct batch *b)
{
    for (uint32_t i = 0; i < b->op_count; i++)
        if (op_writes(&b->ops[i]))
            return true;
    return false;
}

static void count_commit(struct core *core, const struct batch *b)
{
    bool wrote = writes(b);
    health_note_commit(core, b, wrote);
    pace_on_commit(&core->pace, b, core->now_ms);
    if (wrote)
        core->commit_us[core->commit_count++ % COMMIT_SAMPLES] =
            b->commit_us > UINT32_MAX ? UINT32_MAX : (uint32_t)b->commit_us;

    core->stats.disk_used = b->disk_used;
    core->stats.disk_free = b->disk_free;
    core->store_refuses = b->refuse;
    core->stats.trimmed_parked += b->trimmed_parked;
}

static void take_answer(struct core *core, struct op *op)
{
#define SILENT(symbol, name)
#define ANSWERED(symbol, name) [OP_##symbol] = on_stored_##name,
    static void (*const handlers[OP_TYPE_COUNT])(struct core *, struct op *) = {
#define OP(symbol, name, access, answer) answer(symbol, name)
#include "broker/model/ops.def"
    };
    if (op->answer)
        core_answer(core, op);
    else if (handlers[op->type])
        handlers[op->type](core, op);
}

void core_on_stored(struct core *core, const struct event *event)
{
    struct batch *b = event->stored.batch;
    CORE_CHECK(core, core->in_flight_count > 0 && core->in_flight[0] == b,
               "the store has returned a batch out of order");
    take_batch(core, b);
    core->batch_stored = b->number;
    core->overdue_ms = b->overdue_ms;
    count_commit(core, b);
    uint32_t at = 0; /* figures of queues come last, and are sent after all events */
    for (; at < b->op_count && !op_reads_figures(&b->ops[at]) && !core->failed; at++)
        take_answer(core, &b->ops[at]);
    if (b->flow)
        unblock_on_store_report(core, b->flow);
    send_unsent_jobs(core, b);
    release_held(core, b);
    for (; at < b->op_count && !core->failed; at++)
        take_answer(core, &b->ops[at]);
}
