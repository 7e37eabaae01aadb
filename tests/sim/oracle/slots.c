/* slots.c: the slots that queues have to themselves at a worker, and those that the others share.
 */
#include "tests/sim/oracle/inner.h"

/* A list, whose last entry has the shared slots. */
struct seen_slots {
    struct seen_slots *next;
    struct slice queue;
    uint64_t count;
};

void record_slots(struct oracle *o, struct seen_session *s, const struct msg_hello *m)
{
    s->slots = NULL;
    if (!m->queue_slots.len)
        return;
    struct seen_slots *shared = s->slots = alloc_in_arena(o, sizeof *shared);
    struct slice queue;
    shared->count = m->slots;
    for (size_t cursor = 0, i = 0; strs_next(&m->queues, &cursor, &queue); i++) {
        uint32_t count = slice_u32_at(m->queue_slots, i);
        if (!count)
            continue;
        struct seen_slots *own = alloc_in_arena(o, sizeof *own);
        *own = (struct seen_slots){s->slots, copy_to_arena(o, queue), count};
        s->slots = own;
        shared->count -= count;
    }
}

static const struct seen_slots *slots_serving_queue(const struct seen_session *s,
                                                    struct slice queue)
{
    const struct seen_slots *slots = s->slots;
    while (slots->next && !slice_eq(slots->queue, queue))
        slots = slots->next;
    return slots;
}

void check_queue_slots_not_exceeded(const struct oracle *o, const struct start *start)
{
    const struct seen_session *s = start->worker;
    if (!s->slots || start->hello != s->hello) /* the worker drops JOBS for an earlier HELLO */
        return;
    const struct seen_slots *slots = slots_serving_queue(s, start->queue);
    uint64_t running = 0;
    LIST_FOREACH (it, &o->out) {
        const struct seen_job *j = CONTAINER_OF(it, const struct seen_job, link);
        running +=
            j->run->holder == s && is_running(o, j) && slots_serving_queue(s, j->queue) == slots;
    }
    if (running > slots->count)
        fail_promise(o, PROMISE_SLOTS, start->job->id, "makes %" PRIu64 " in %" PRIu64 " %s",
                     running, slots->count, slots->next ? "slots of its queue" : "shared slots");
}
