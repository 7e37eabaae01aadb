/* ops_update.c: updates a job's head. The job gets a row by id, if it has none, and moves to the
 * index of its new state. Also returns the args that the core needs to hand a job out. */
#include "broker/store/flow/flow.h"
#include "broker/store/ops/job_steps.h"
#include "broker/store/tables/steps.h"

/* Like job_fetch(), but the record is valid only until the next write. */
static int find_job(struct store *s, const struct job_head *h, struct record *ret, bool *ret_row)
{
    struct key k;
    struct slice value;
    bool ref = false;
    int error = job_get(s, h->id, ret);
    *ret_row = error == 0;
    if (error == MUSTER_ENOTFOUND) {
        struct slice key = key_ready(&k, h->lane, h->priority, h->seq);
        error = engine_get(s->engine, TABLE_READY, key, &value);
        if (error)
            return error == MUSTER_ENOTFOUND ? error : store_failed(s, error);
        error = ready_decode(s, key, value, ret, &ref);
        if (!error && (ref || ret->head.id != h->id))
            return MUSTER_ENOTFOUND;
    }
    return error;
}

int job_fetch(struct store *s, const struct job_head *h, struct record *ret, bool *ret_row)
{
    int error = find_job(s, h, ret, ret_row);
    return error ? error : job_hold(s, ret);
}

static int return_job(struct store *s, struct batch *b, struct op *op, const struct record *job)
{
    struct record *copy = batch_alloc(b, sizeof(*copy));
    struct page *page = copy ? page_new() : NULL;
    if (!page)
        return store_nomem(s);
    op->update.record = copy;
    int error = job_copy_with_args(s, job, UINT64_MAX, page, copy);
    s->returned_bytes += page_used(page);
    return page_answer(page, op, error);
}

int op_args(struct store *s, struct batch *b, struct op *op)
{
    struct record job;
    bool has_row;
    int error = find_job(s, &op->update.head, &job, &has_row);
    if (error == MUSTER_ENOTFOUND)
        return store_misuse(s, "a job that was handed out is not there", op->update.head.id);
    return error ? error : return_job(s, b, op, &job);
}

static void count_cause(struct queue *queue, const struct op *op, const struct job_head *old,
                        const struct job_head *new)
{
    struct queue_counters *c = &queue->record.counters;
    c->failed += op->update.cause == CAUSE_FAILED;
    c->lost += op->update.cause == CAUSE_LOST;
    c->parked_total += new->state == JOB_PARKED && old->state != JOB_PARKED;
}

/* For a session that wants to be told, being parked is an end. It is not told about later changes,
 * so the flag is cleared. */
static int tell_parked(struct store *s, struct op *op, struct job_head *head,
                       const struct job_spec *spec)
{
    const struct attempt *a = op->update.attempt;
    if (head->state != JOB_PARKED || !(head->flags & JOB_NOTIFY))
        return 0;
    struct done_row end = {.id = head->id, .state = JOB_PARKED};
    if (a) {
        end.code = a->code;
        end.message = a->message;
    }
    head->flags &= ~(uint32_t)JOB_NOTIFY;
    return client_end(s, spec->notify, &end, &op->update.done_number);
}

/* *ret_bytes: what a parked job stores in addition to its row. */
static int record_attempt(struct store *s, const struct op *op, const struct job_head *head,
                          uint64_t *ret_bytes)
{
    uint64_t id = head->id, checkpoint = 0;
    struct step_totals steps = {0};
    int error = 0;
    *ret_bytes = 0;
    if (op->update.attempt)
        error = attempt_put(s, id, op->update.attempt);
    if (error || head->state != JOB_PARKED)
        return error;
    error = attempts_bytes(s, id, ret_bytes);
    if (!error)
        error = checkpoint_bytes(s, id, &checkpoint);
    if (!error)
        error = step_totals_get(s, head, NULL, &steps);
    *ret_bytes += checkpoint + step_totals_bytes(&steps);
    return error;
}

/* A run that is over must never be granted again. That of a spent job is replaced when it is. */
static int check_token(struct store *s, const struct op *op, const struct job_head *stored)
{
    const struct job_head *head = &op->update.head;
    if (op->update.ran && !(head->flags & JOB_SPENT) && head->run <= stored->run)
        return store_misuse(s, "a job keeps the number of a run that is over", head->id);
    return 0;
}

static int update_gated(struct store *s, const struct lane *lane, struct op *op,
                        struct record *present, struct job_head *head)
{
    unique_postpone(s, present, op->update.starts, head);
    int error = gate_on_job_update(s, lane, op, present, head);
    op->update.stored = *head;
    bool is_unstarted_unique = present->spec.unique_key.len && !(present->head.flags & JOB_STARTED);
    if (!error && is_unstarted_unique && job_is_due(head))
        error = supersede_previous_job(s, head, present->spec.unique_key);
    return error ? error : unique_reclaim(s, head, present->spec.unique_key);
}

int op_update(struct store *s, struct batch *b, struct op *op)
{
    struct record present;
    struct lane *lane;
    struct key k;
    struct job_head head = op->update.head, old = head;
    bool had_row;
    uint64_t bytes;
    op->update.record = NULL;
    op->update.stored.id = 0;
    op->update.done_number = 0;
    old.seq = op->update.old_seq;
    int error = job_fetch(s, &old, &present, &had_row);
    if (error == MUSTER_ENOTFOUND) {
        op->result = MUSTER_ENOTFOUND;
        return 0;
    }
    if (!error)
        error = check_token(s, op, &present.head);
    if (!error)
        error = lane_of_record(s, present.head.lane, TABLE_JOB, key_u64(&k, head.id), &lane);
    if (error)
        return error;
    if (op->update.never_expires)
        present.spec.expires_ms = 0;
    head.lane = present.head.lane;
    head.flags |= JOB_HAS_ROW;
    if (!(present.head.flags & JOB_NOTIFY))
        head.flags &= ~(uint32_t)JOB_NOTIFY;
    if (head.state == JOB_RUNNING)
        head.state = JOB_READY;
    error = queue_touch(s, lane->queue);
    if (!error)
        error = steps_apply_update(s, op, &present.head, &head);
    if (!error && job_is_gated(&present.spec))
        error = update_gated(s, lane, op, &present, &head);
    if (!error)
        error = place_leave_any(s, lane, &present.head, had_row);
    if (!error && op->update.from_start)
        error = checkpoint_drop(s, head.id);
    if (!error)
        error = record_attempt(s, op, &head, &bytes);
    if (!error)
        error = tell_parked(s, op, &head, &present.spec);
    if (!error)
        error = job_put(s, &head, &present.spec, present.args);
    if (!error)
        error = place_enter(s, lane, &head, bytes + s->scratch.len);
    if (!error && (present.spec.expires_ms || head.begun_ms))
        error = deadlines_add(s, &head, &present.spec);
    if (error)
        return error;
    count_cause(lane->queue, op, &present.head, &head);
    present.head = head;
    bool returns =
        op->update.needs_args || (op->update.wants_args && s->returned_bytes < SLICE_ARGS_BYTES);
    return returns && !(head.flags & JOB_BLOCKED) ? return_job(s, b, op, &present) : 0;
}
