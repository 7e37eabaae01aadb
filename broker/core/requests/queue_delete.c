/* queue_delete.c: deletes a queue that has no jobs and that nothing uses. Only the store knows
 * whether it is empty. A job that is submitted before the store's last answer keeps the queue, and
 * one that is submitted after it creates the queue again. */
#include <stdio.h>

#include "broker/core/requests/inner.h"

#define REFUSAL_BYTES (NAME_MAX_BYTES + 128)

/* Waits for a commit, since the reason, such as another deletion, may not be durable yet. */
static void refuse(struct core *core, const struct request *r, int error, const char *text)
{
    (void)core_op(core, OP_IDLE);
    struct action *a =
        core_emit_after(core, core->batch_last, ACT_REPLY_CODE, r->route, r->request);
    a->reply.error = error;
    a->reply.text = (const char *)core_keep(core, slice_of(text, strlen(text) + 1)).data;
}

static const char *describe_user(struct core *core, const char *what, struct slice name,
                                 const char *remedy)
{
    char *text = core_memory(core, 0, REFUSAL_BYTES);
    if (!text)
        return remedy;
    (void)snprintf(text, REFUSAL_BYTES,
                   "the queue is in use by %s %.*s; %s, or assign it to another queue", what,
                   SLICE_FMT(name), remedy);
    return text;
}

/* Returns a sentence about a worker or schedule that uses the queue, or NULL. */
static const char *find_user(struct core *core, const struct queue *q)
{
    LIST_FOREACH (it, &core->sessions) {
        const struct session *s = CONTAINER_OF(it, const struct session, link);
        for (uint32_t i = 0; i < s->queue_count; i++)
            if (s->queues[i].queue == q)
                return describe_user(core, "worker", s->name, "stop the worker");
    }
    LIST_FOREACH (it, &core->schedules.all) {
        const struct schedule *s = CONTAINER_OF(it, const struct schedule, link);
        if (!s->deleted && slice_eq(s->def.queue, q->name))
            return describe_user(core, "schedule", s->name, "delete the schedule");
    }
    return NULL;
}

/* Whether the queue has changed since the batch `since`, or has jobs in memory, such as a cancelled
 * one that has not stopped yet. */
static bool is_active(const struct core *core, const struct queue *q, uint64_t since)
{
    LIST_FOREACH (it, &q->lanes) {
        const struct lane *lane = CONTAINER_OF(it, const struct lane, link);
        if (lane->batch >= since || !lane_is_asleep(lane))
            return true;
    }
    size_t cursor = 0;
    for (const struct job *job; (job = idmap_next(&core->jobs, &cursor, NULL));)
        if (lane_at(core, job->head.lane)->queue == q)
            return true;
    return q->batch >= since;
}

static bool refuse_if_needed(struct core *core, const struct op *op, const struct queue *q)
{
    const struct request *r = op->owner;
    const char *user = q ? find_user(core, q) : NULL;
    if (!q || !q->exists)
        refuse(core, r, MUSTER_ENOTFOUND, ignore_reason_text(WHY_NO_QUEUE));
    else if (!op->queue_empty.empty)
        refuse(core, r, MUSTER_ESTATE,
               "the queue is not empty; let its jobs finish or cancel them, and delete the parked "
               "ones");
    else if (q->paused) /* its next job would run, which somebody has forbidden */
        refuse(core, r, MUSTER_ESTATE, "the queue is paused; resume it first");
    else if (user)
        refuse(core, r, MUSTER_EINUSE, user);
    else if (is_active(core, q, op->queue_empty.since))
        refuse(core, r, MUSTER_EINUSE,
               "the queue was in use a moment ago; try again when it is idle");
    else
        return false;
    return true;
}

static struct op *ask_if_empty(struct core *core, struct request *r, struct slice name)
{
    struct op *op = core_op(core, OP_QUEUE_EMPTY);
    op->owner = r;
    op->queue_empty.name = core_keep(core, name);
    core_add_read_cost(core, core->lane_count);
    return op;
}

void core_on_queue_delete(struct core *core, const struct event *e)
{
    if (!request_require_session(core, e))
        return;
    struct op *op = ask_if_empty(core, request_new(core, e), e->queue_delete.queue);
    op->queue_empty.dry_run = e->queue_delete.dry_run;
    op->queue_empty.since = core->batch_last;
}

static void delete_queue(struct core *core, struct queue *q)
{
    LIST_FOREACH_SAFE (it, &q->lanes) {
        lane_drop(core, CONTAINER_OF(it, struct lane, link));
    }
    struct op *op = core_op(core, OP_QUEUE);
    op->queue.name = core_keep(core, q->name);
    op->queue.drop = true;
    queue_forget(core, q);
}

/* Operations and events about the queue's last jobs borrow its name and its lanes. So the question
 * is repeated until all batches that were under way at the first answer have been handled. */
void on_stored_queue_empty(struct core *core, struct op *op)
{
    const struct request *r = op->owner;
    struct queue *q = queue_find(core, op->queue_empty.name);
    uint64_t until = op->queue_empty.until ? op->queue_empty.until : core->batch_last;
    if (refuse_if_needed(core, op, q))
        return;
    if (op->queue_empty.dry_run) {
        core_emit(core, ACT_REPLY_CODE, r->route, r->request);
    } else if (core->batch_stored > until) {
        delete_queue(core, q);
        core_emit_after(core, core->batch_last, ACT_REPLY_CODE, r->route, r->request);
    } else {
        const struct event e = {.type = EV_QUEUE_DELETE, .route = r->route, .request = r->request};
        struct op *again = ask_if_empty(core, request_new(core, &e), q->name);
        again->queue_empty.since = op->queue_empty.since;
        again->queue_empty.until = until;
    }
}
