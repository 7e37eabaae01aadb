/* gate.c: the gate that a job passes to become ready. The job batches that it waits for are checked
 * first, and then its group. The gate also keeps the counts of both. */
#include "broker/store/flow/inner.h"

#define GATE_FLAGS (JOB_BLOCKED | JOB_RESERVED | JOB_CHARGED)

static int edit_group_of_job(struct store *s, const struct lane *lane, const struct job_spec *spec,
                             struct group_edit **ret)
{
    struct key k;
    if (spec->group_key.len > KEY_MAX_BYTES) {
        (void)store_misuse(s, "the name of a group is too long", spec->group_key.len);
        return MUSTER_EINVAL;
    }
    return group_open_for_edit(s, key_group(&k, lane->queue_name, spec->group_key), ret);
}

static struct line_record line_record_of(const struct job_head *head, bool ordered)
{
    return (struct line_record){.id = head->id,
                                .due_ms = head->due_ms,
                                .lane = head->lane,
                                .priority = head->priority,
                                .ordered = ordered};
}

static bool has_joined_group(const struct job_head *head)
{
    return (head->flags & (JOB_GROUPED | JOB_AWAITS)) == JOB_GROUPED;
}

/* ---- counts ---- */

static int add_to_group(struct store *s, struct group_edit *g, const struct job_head *head,
                        bool ordered)
{
    struct key k;
    struct enc e;
    struct group_record *r = &g->record;
    struct line_record job = line_record_of(head, ordered);
    bool blocked = head->flags & JOB_BLOCKED;
    bool ready = head->state == JOB_READY;
    int error = blocked || ready ? mixed_detect_and_extend_sublines(s, g, &job, blocked) : 0;
    if (ready)
        r->state.active++;
    if (head->flags & JOB_RESERVED)
        r->state.reserved++;
    if (error || !blocked)
        return error;
    if (r->state.blocked == 0)
        r->line = head->id;
    r->state.blocked++;
    error = row_begin(s, LINE_BOUND, &e);
    if (error)
        return error;
    line_encode(&e, &job);
    return row_put(s, &e, TABLE_LINE, key_line(&k, r->line, &job), PUT_NEW);
}

static int remove_from_group(struct store *s, struct group_edit *g, const struct job_head *head,
                             bool ordered)
{
    struct key k;
    struct group_record *r = &g->record;
    if (head->state == JOB_READY)
        group_count_down(s, g, &r->state.active, "active jobs");
    if (head->flags & JOB_RESERVED)
        group_count_down(s, g, &r->state.reserved, "reserved starts");
    if (!(head->flags & JOB_BLOCKED))
        return 0;
    struct line_record job = line_record_of(head, ordered);
    key_line(&k, r->line, &job);
    group_count_down(s, g, &r->state.blocked, "blocked jobs");
    if (!r->state.blocked)
        r->line = 0;
    return row_drop(s, TABLE_LINE, key_slice(&k));
}

int gate_update_counts_and_line(struct store *s, struct group_edit *g, const struct job_head *old,
                                const struct job_head *head, bool ordered)
{
    int error = remove_from_group(s, g, old, ordered);
    return error ? error : add_to_group(s, g, head, ordered);
}

/* ---- the gate ---- */

void gate_mark_ready(struct group_edit *g, struct job_head *head, bool ordered)
{
    head->state = JOB_READY;
    head->flags &= ~(uint32_t)GATE_FLAGS;
    if (group_merge_limits(&g->record.state, &g->each_group).rate_count)
        head->flags |= JOB_RESERVED;
    if (ordered)
        g->record.state.owner = head->id;
}

static void clear_owner_if_job(struct group_edit *g, uint64_t id)
{
    if (g->record.state.owner == id)
        g->record.state.owner = 0;
}

void gate_mark_blocked(struct job_head *head)
{
    head->state = JOB_SCHEDULED;
    head->flags = (head->flags & ~(uint32_t)GATE_FLAGS) | JOB_BLOCKED;
}

/* Only the first job of an idle group becomes ready at once. The others wait for OP_UNBLOCK, which
 * knows which group is next. */
static void admit_or_block(const struct store *s, struct group_edit *g, struct job_head *head,
                           bool ordered)
{
    const struct group_state *state = &g->record.state;
    if (!state->active && !state->blocked &&
        group_verdict(s, g, head->id, ordered).obstacle == GROUP_FREE)
        gate_mark_ready(g, head, ordered);
    else
        gate_mark_blocked(head);
}

/* A job can stay ready for any length of time, so the rate is charged only when it starts. If the
 * limits no longer allow the start, the job goes back to the line. So does a job that has not
 * reserved a start under the rate, because it may have been prefetched. */
static void confirm_start_or_block(const struct store *s, struct group_edit *g,
                                   struct job_head *head, const struct job_spec *spec)
{
    struct group_state *state = &g->record.state;
    struct limit limit = group_merge_limits(state, &g->each_group);
    if (group_verdict(s, g, head->id, spec->ordered).obstacle != GROUP_FREE ||
        (limit.rate_count && !(head->flags & JOB_RESERVED))) {
        gate_mark_blocked(head);
        job_undo_total(head);
        return;
    }
    if (limit.rate_count)
        state->paid_ns = rate_charge(&limit, state->paid_ns, s->smooth_ms);
    job_note_start(head, spec);
}

/* Makes a job ready or blocks it. The job must be due, and not in any line. */
static int admit_or_block_due_job(struct store *s, const struct lane *lane,
                                  const struct job_spec *spec, struct job_head *head)
{
    struct group_edit *g;
    int error = head->flags & JOB_AWAITS ? job_batch_waiter_decide_state(s, spec, head) : 0;
    if (!error && job_waits_for_batches(head))
        return job_batch_waiter_join_lines(s, spec->after, head->id);
    if (error || !has_joined_group(head))
        return error;
    error = edit_group_of_job(s, lane, spec, &g);
    if (error)
        return error;
    admit_or_block(s, g, head, spec->ordered);
    return add_to_group(s, g, head, spec->ordered);
}

int gate_on_submit(struct store *s, const struct lane *lane, struct job_head *head,
                   const struct job_spec *spec)
{
    if (spec->group_key.len)
        head->flags |= JOB_GROUPED;
    if (spec->after.len)
        head->flags |= JOB_AWAITS;
    return head->state == JOB_READY ? admit_or_block_due_job(s, lane, spec, head) : 0;
}

int gate_recheck_waiter(struct store *s, const struct lane *lane, const struct job_spec *spec,
                        struct job_head *head)
{
    int error = job_batch_waiter_decide_state(s, spec, head);
    if (error || job_waits_for_batches(head))
        return error;
    error = job_batch_waiter_leave_lines(s, spec->after, head->id);
    if (error || head->state != JOB_READY)
        return error;
    head->due_ms = s->now_ms;
    return admit_or_block_due_job(s, lane, spec, head);
}

/* Whether a debounce has postponed the job. Like any delayed job, it joins the line when it is
 * due. */
static bool is_postponed_by_debounce(const struct job_head *head, const struct job_spec *spec)
{
    return head->state == JOB_SCHEDULED && spec->unique_key.len && !(head->flags & JOB_STARTED);
}

static int apply_update_to_group(struct store *s, const struct lane *lane, const struct op *op,
                                 const struct record *old, struct job_head *head)
{
    struct group_edit *g;
    bool ordered = old->spec.ordered;
    int error = edit_group_of_job(s, lane, &old->spec, &g);
    if (!error)
        error = remove_from_group(s, g, &old->head, ordered);
    if (error)
        return error;
    mixed_uncount_fresh_or_idle(s, g, &old->head, op->update.ran);
    if (head->state != JOB_READY) {
        head->flags &= ~(uint32_t)GATE_FLAGS;
        if (is_postponed_by_debounce(head, &old->spec))
            clear_owner_if_job(g, head->id);
    } else if (old->head.state != JOB_READY || op->update.requeue) {
        admit_or_block(s, g, head, ordered);
    } else if (op->update.starts) {
        confirm_start_or_block(s, g, head, &old->spec);
    }
    if (head->state == JOB_PARKED && old->spec.skip_parked)
        clear_owner_if_job(g, head->id);
    return add_to_group(s, g, head, ordered);
}

static enum member_state member_state_of(const struct job_head *head)
{
    return head->state == JOB_PARKED ? MEMBER_PARKED : MEMBER_PENDING;
}

int gate_on_job_update(struct store *s, const struct lane *lane, const struct op *op,
                       const struct record *old, struct job_head *head)
{
    const struct job_spec *spec = &old->spec;
    int error = 0;
    head->flags = (head->flags & ~(uint32_t)JOB_STORE_FLAGS) | (old->head.flags & JOB_STORE_FLAGS);
    if (spec->unique_key.len)
        error = supersede_on_job_update(s, op, old, head);
    if (!error && spec->batch.len)
        error = job_batch_change_member_state(s, spec->batch, head->id, member_state_of(&old->head),
                                              member_state_of(head));
    if (error)
        return error;
    if (!(head->flags & JOB_AWAITS))
        return has_joined_group(head) ? apply_update_to_group(s, lane, op, old, head) : 0;
    error =
        job_waits_for_batches(head) ? job_batch_waiter_leave_lines(s, spec->after, head->id) : 0;
    head->flags &= ~(uint32_t)JOB_BLOCKED;
    return error || head->state != JOB_READY ? error : admit_or_block_due_job(s, lane, spec, head);
}

/* ---- ends: a cancelled run counts in its group and job batch until it has stopped ---- */

static int stopping_put(struct store *s, uint64_t id, const struct stopping_record *r)
{
    struct key k;
    struct enc e;
    int error = row_begin(s, STOPPING_BOUND, &e);
    if (error)
        return error;
    stopping_encode(&e, r);
    return row_put(s, &e, TABLE_STOPPING, key_u64(&k, id), PUT_SET);
}

static struct slice key_handler_group(struct key *k, const struct lane *lane, uint64_t id)
{
    char text[HANDLER_GROUP_BYTES];
    return key_group(k, lane->queue_name, handler_group_name(id, text));
}

int gate_block_handler(struct store *s, const struct lane *lane, uint64_t id)
{
    struct key k;
    struct group_edit *g;
    int error = group_open_for_edit(s, key_handler_group(&k, lane, id), &g);
    if (!error && !g->record.state.owner) /* a client may have used the same name */
        g->record.state.owner = id;
    return error;
}

static bool may_run_after_cancel(const struct end_row *end)
{
    return end && end->by_hand && (end->ran || end->doubt);
}

/* Removes an ended job from its group, and sets `stopping->group` to the group's key. */
static int remove_ended_from_group(struct store *s, const struct lane *lane,
                                   const struct record *job, const struct end_row *end,
                                   struct stopping_record *stopping)
{
    struct group_edit *g;
    int error = edit_group_of_job(s, lane, &job->spec, &g);
    if (!error)
        error = remove_from_group(s, g, &job->head, job->spec.ordered);
    if (error)
        return error;
    mixed_uncount_fresh_or_idle(s, g, &job->head, end && end->ran);
    stopping->group = g->key;
    if (may_run_after_cancel(end))
        g->record.state.active++;
    else
        clear_owner_if_job(g, job->head.id);
    return 0;
}

static int record_member_end(struct store *s, const struct lane *lane, const struct record *job,
                             const struct end_row *end)
{
    bool completed = end && end->state == JOB_COMPLETED;
    /* The core may have expired the job before it learned that the job was not needed. */
    bool not_needed =
        end && end->state == JOB_CANCELLED && !end->by_hand && job->head.flags & JOB_NOT_NEEDED;
    enum member_state to = may_run_after_cancel(end) ? MEMBER_STOPPING : MEMBER_LOST;
    if (completed || not_needed)
        to = MEMBER_COMPLETED;
    int error = job_batch_change_member_state(s, job->spec.batch, job->head.id,
                                              member_state_of(&job->head), to);
    if (error || !completed || !job->spec.keep_result)
        return error;
    return job_batch_keep_result(
        s, job->spec.batch, &(struct kept_result){job->head.id, lane->queue_name, end->result});
}

/* Points `name` to a copy in `to`, so that it stays valid after writes. Returns false if the name
 * is too long. */
static bool move_name_to_buffer(struct slice *name, uint8_t *to, size_t size)
{
    if (name->len && name->len <= size)
        name->data = memcpy(to, name->data, name->len);
    return name->len <= size;
}

int gate_on_job_end(struct store *s, const struct lane *lane, struct record *job,
                    const struct end_row *end)
{
    struct key k;
    uint8_t batch[NAME_MAX_BYTES], after[AFTER_MAX_BYTES];
    struct job_spec *spec = &job->spec;
    if (!move_name_to_buffer(&spec->batch, batch, sizeof batch) ||
        !move_name_to_buffer(&spec->after, after, sizeof after))
        return store_damaged(s, TABLE_JOB, key_u64(&k, job->head.id));
    uint64_t epoch = end && end->ran ? s->epoch + 1 : s->epoch;
    struct stopping_record stopping = {.epoch = epoch, .batch = spec->batch};
    int error =
        has_joined_group(&job->head) ? remove_ended_from_group(s, lane, job, end, &stopping) : 0;
    if (!error && job_waits_for_batches(&job->head))
        error = job_batch_waiter_leave_lines(s, spec->after, job->head.id);
    if (!error)
        error = job_batch_waiter_count_down(s, spec->after);
    if (!error && spec->batch.len)
        error = record_member_end(s, lane, job, end);
    if (spec->handle_cancelled)
        key_handler_group(&stopping.handler, lane, job->head.id);
    if (!error && may_run_after_cancel(end) &&
        (stopping.group.len || stopping.batch.len || stopping.handler.len))
        error = stopping_put(s, job->head.id, &stopping);
    spec->batch = spec->after = SLICE_EMPTY;
    return error;
}

static int release_stopping_run(struct store *s, struct slice key, const struct stopping_record *r)
{
    struct group_edit *g = NULL;
    int error = r->batch.len
                    ? job_batch_change_member_state(s, r->batch, 0, MEMBER_STOPPING, MEMBER_LOST)
                    : 0;
    if (!error && r->group.len)
        error = group_open_for_edit(s, r->group, &g);
    if (error)
        return error;
    if (g) {
        group_count_down(s, g, &g->record.state.active, "active jobs");
        clear_owner_if_job(g, key_u64_at(key, 0));
    }
    if (r->handler.len && (error = group_open_for_edit(s, key_slice(&r->handler), &g)) == 0)
        clear_owner_if_job(g, key_u64_at(key, 0));
    return error ? error : row_drop(s, TABLE_STOPPING, key);
}

int gate_on_run_stopped(struct store *s, uint64_t id, bool goes_on)
{
    struct key k;
    struct dec d;
    struct stopping_record r;
    int error = row_get(s, TABLE_STOPPING, key_u64(&k, id), &d);
    if (error)
        return error == MUSTER_ENOTFOUND ? 0 : error;
    if (!stopping_decode(&d, &r))
        return store_damaged(s, TABLE_STOPPING, key_slice(&k));
    r.epoch = s->epoch + 1;
    return goes_on ? stopping_put(s, id, &r) : release_stopping_run(s, key_slice(&k), &r);
}

int gate_release_unreported_stopping_runs(struct store *s, uint32_t most, bool *ret_more)
{
    struct key from = {0}, k;
    struct dec d;
    struct stopping_record r;
    int error;
    while ((error = row_first(s, TABLE_STOPPING, key_slice(&from), 0, &k, &d)) == 0) {
        if (k.len != sizeof(uint64_t) || !stopping_decode(&d, &r))
            return store_damaged(s, TABLE_STOPPING, key_slice(&k));
        bool over = r.epoch <= s->epoch;
        *ret_more = over && most == 0;
        if (*ret_more)
            return 0;
        if (over) {
            most--;
            error = release_stopping_run(s, key_slice(&k), &r);
        }
        if (error)
            return error;
        key_after(&from, key_slice(&k));
    }
    return error == MUSTER_ENOTFOUND ? 0 : error;
}
