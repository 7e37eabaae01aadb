/* gate.c: the gate that a job passes to become ready, first that of its batches and then that of
 * its group; and the counts of both. */
#include "broker/store/flow/inner.h"

#define PLACE_FLAGS (JOB_BLOCKED | JOB_RESERVED | JOB_CHARGED)

static int group_of(struct store *s, const struct lane *lane, const struct job_spec *spec,
                    struct group_edit **ret)
{
    struct key k;
    if (spec->group_key.len > KEY_MAX_BYTES) {
        (void)store_misuse(s, "the name of a group is too long", spec->group_key.len);
        return MUSTER_EINVAL;
    }
    return group_edit(s, key_group(&k, lane->queue_name, spec->group_key), ret);
}

static struct line_record in_line(const struct job_head *head, bool ordered)
{
    return (struct line_record){.id = head->id,
                                .due_ms = head->due_ms,
                                .lane = head->lane,
                                .priority = head->priority,
                                .ordered = ordered};
}

static bool is_in_group(const struct job_head *head)
{
    return (head->flags & (JOB_GROUPED | JOB_AWAITS)) == JOB_GROUPED;
}

/* ---- counts ---- */

static int enter(struct store *s, struct group_edit *g, const struct job_head *head, bool ordered)
{
    struct key k;
    struct enc e;
    struct group_record *r = &g->record;
    struct line_record job = in_line(head, ordered);
    bool blocked = head->flags & JOB_BLOCKED;
    int error = blocked || head->state == JOB_READY ? mixed_enter(s, g, &job, blocked) : 0;
    r->state.active += head->state == JOB_READY;
    r->state.reserved += (head->flags & JOB_RESERVED) != 0;
    if (error || !blocked)
        return error;
    if (r->state.blocked++ == 0)
        r->line = head->id;
    error = row_begin(s, LINE_BOUND, &e);
    if (error)
        return error;
    line_encode(&e, &job);
    return row_put(s, &e, TABLE_LINE, key_line(&k, r->line, &job), PUT_NEW);
}

static int leave(struct store *s, struct group_edit *g, const struct job_head *head, bool ordered)
{
    struct key k;
    struct group_record *r = &g->record;
    if (head->state == JOB_READY)
        group_count_down(s, g, &r->state.active, "active jobs");
    if (head->flags & JOB_RESERVED)
        group_count_down(s, g, &r->state.reserved, "reserved starts");
    if (!(head->flags & JOB_BLOCKED))
        return 0;
    struct line_record job = in_line(head, ordered);
    key_line(&k, r->line, &job);
    group_count_down(s, g, &r->state.blocked, "blocked jobs");
    if (!r->state.blocked)
        r->line = 0;
    return row_drop(s, TABLE_LINE, key_slice(&k));
}

int gate_move(struct store *s, struct group_edit *g, const struct job_head *old,
              const struct job_head *head, bool ordered)
{
    int error = leave(s, g, old, ordered);
    return error ? error : enter(s, g, head, ordered);
}

/* ---- the gate ---- */

void gate_admit(struct group_edit *g, struct job_head *head, bool ordered)
{
    head->state = JOB_READY;
    head->flags &= ~(uint32_t)PLACE_FLAGS;
    if (group_limit(&g->record.state, &g->each_group).rate_count)
        head->flags |= JOB_RESERVED;
    if (ordered)
        g->record.state.owner = head->id;
}

static void disown(struct group_edit *g, uint64_t id)
{
    if (g->record.state.owner == id)
        g->record.state.owner = 0;
}

void gate_block(struct job_head *head)
{
    head->state = JOB_SCHEDULED;
    head->flags = (head->flags & ~(uint32_t)PLACE_FLAGS) | JOB_BLOCKED;
}

/* Only the first job of an idle group goes straight through. The others wait for OP_UNBLOCK, which
 * knows whose turn it is. */
static void pass(const struct store *s, struct group_edit *g, struct job_head *head, bool ordered)
{
    const struct group_state *state = &g->record.state;
    if (!state->active && !state->blocked &&
        group_verdict(s, g, head->id, ordered).obstacle == GROUP_FREE)
        gate_admit(g, head, ordered);
    else
        gate_block(head);
}

/* A job can be ready for any length of time. So the rate counts from its start, and if the limits
 * no longer allow that, it goes back to the line. One without a reserved start may be prefetched.
 */
static void start(const struct store *s, struct group_edit *g, struct job_head *head,
                  const struct job_spec *spec)
{
    struct group_state *state = &g->record.state;
    struct limit limit = group_limit(state, &g->each_group);
    if (group_verdict(s, g, head->id, spec->ordered).obstacle != GROUP_FREE ||
        (limit.rate_count && !(head->flags & JOB_RESERVED))) {
        gate_block(head);
        job_undo_total(head);
        return;
    }
    if (limit.rate_count)
        state->paid_ns = rate_charge(&limit, state->paid_ns, s->smooth_ms);
    job_note_start(head, spec);
}

/* For a job that is due and in no line. */
static int go_through(struct store *s, const struct lane *lane, const struct job_spec *spec,
                      struct job_head *head)
{
    struct group_edit *g;
    int error = head->flags & JOB_AWAITS ? job_batch_waiter_check(s, spec, head) : 0;
    if (!error && job_waits_for_batches(head))
        return job_batch_waiter_link(s, spec->after, head->id);
    if (error || !is_in_group(head))
        return error;
    error = group_of(s, lane, spec, &g);
    if (error)
        return error;
    pass(s, g, head, spec->ordered);
    return enter(s, g, head, spec->ordered);
}

int gate_submit(struct store *s, const struct lane *lane, struct job_head *head,
                const struct job_spec *spec)
{
    head->flags |= (spec->group_key.len ? JOB_GROUPED : 0) | (spec->after.len ? JOB_AWAITS : 0);
    return head->state == JOB_READY ? go_through(s, lane, spec, head) : 0;
}

int gate_recheck_waiter(struct store *s, const struct lane *lane, const struct job_spec *spec,
                        struct job_head *head)
{
    int error = job_batch_waiter_check(s, spec, head);
    if (error || job_waits_for_batches(head))
        return error;
    error = job_batch_waiter_unlink(s, spec->after, head->id);
    if (error || head->state != JOB_READY)
        return error;
    head->due_ms = s->now_ms;
    return go_through(s, lane, spec, head);
}

/* Like any delayed job, it joins the line when it is due. */
static bool is_postponed(const struct job_head *head, const struct job_spec *spec)
{
    return head->state == JOB_SCHEDULED && spec->unique_key.len && !(head->flags & JOB_STARTED);
}

static int update_in_group(struct store *s, const struct lane *lane, const struct op *op,
                           const struct record *old, struct job_head *head)
{
    struct group_edit *g;
    bool ordered = old->spec.ordered;
    int error = group_of(s, lane, &old->spec, &g);
    if (!error)
        error = leave(s, g, &old->head, ordered);
    if (error)
        return error;
    mixed_leave(s, g, &old->head, op->update.ran);
    if (head->state != JOB_READY) {
        head->flags &= ~(uint32_t)PLACE_FLAGS;
        if (is_postponed(head, &old->spec))
            disown(g, head->id);
    } else if (old->head.state != JOB_READY || op->update.requeue) {
        pass(s, g, head, ordered);
    } else if (op->update.starts) {
        start(s, g, head, &old->spec);
    }
    if (head->state == JOB_PARKED && old->spec.skip_parked)
        disown(g, head->id);
    return enter(s, g, head, ordered);
}

static enum member_state member_state(const struct job_head *head)
{
    return head->state == JOB_PARKED ? MEMBER_PARKED : MEMBER_PENDING;
}

int gate_update(struct store *s, const struct lane *lane, const struct op *op,
                const struct record *old, struct job_head *head)
{
    const struct job_spec *spec = &old->spec;
    int error = 0;
    head->flags = (head->flags & ~(uint32_t)JOB_STORE_FLAGS) | (old->head.flags & JOB_STORE_FLAGS);
    if (spec->batch.len)
        error = job_batch_move_member(s, spec->batch, head->id, member_state(&old->head),
                                      member_state(head));
    if (error || !(head->flags & JOB_AWAITS))
        return error || !is_in_group(head) ? error : update_in_group(s, lane, op, old, head);
    error = job_waits_for_batches(head) ? job_batch_waiter_unlink(s, spec->after, head->id) : 0;
    head->flags &= ~(uint32_t)JOB_BLOCKED;
    return error || head->state != JOB_READY ? error : go_through(s, lane, spec, head);
}

/* ---- ends. A cancelled run keeps its slot, its group and its batch for as long as it may go on.
 * ---- */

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

static bool may_go_on(const struct end_row *end)
{
    return end && end->by_hand && (end->ran || end->doubt);
}

/* Sets `stopping->group`. */
static int end_in_group(struct store *s, const struct lane *lane, const struct record *job,
                        const struct end_row *end, struct stopping_record *stopping)
{
    struct group_edit *g;
    int error = group_of(s, lane, &job->spec, &g);
    if (!error)
        error = leave(s, g, &job->head, job->spec.ordered);
    if (error)
        return error;
    mixed_leave(s, g, &job->head, end && end->ran);
    stopping->group = g->key;
    if (may_go_on(end))
        g->record.state.active++;
    else
        disown(g, job->head.id);
    return 0;
}

static int end_in_batch(struct store *s, const struct lane *lane, const struct record *job,
                        const struct end_row *end)
{
    bool completed = end && end->state == JOB_COMPLETED;
    bool not_needed = end && !end->by_hand && job->head.flags & JOB_NOT_NEEDED;
    enum member_state to = completed || not_needed ? MEMBER_COMPLETED
                           : may_go_on(end)        ? MEMBER_STOPPING
                                                   : MEMBER_LOST;
    int error =
        job_batch_move_member(s, job->spec.batch, job->head.id, member_state(&job->head), to);
    if (error || !completed || !job->spec.keep_result)
        return error;
    return job_batch_keep_result(
        s, job->spec.batch, &(struct kept_result){job->head.id, lane->queue_name, end->result});
}

/* Lets a slice outlast writes; false if it is too long. */
static bool copy_name(struct slice *name, uint8_t *to, size_t size)
{
    if (name->len && name->len <= size)
        name->data = memcpy(to, name->data, name->len);
    return name->len <= size;
}

int gate_end(struct store *s, const struct lane *lane, struct record *job,
             const struct end_row *end)
{
    struct key k;
    uint8_t batch[NAME_MAX_BYTES], after[AFTER_MAX_BYTES];
    struct job_spec *spec = &job->spec;
    if (!copy_name(&spec->batch, batch, sizeof batch) ||
        !copy_name(&spec->after, after, sizeof after))
        return store_damaged(s, TABLE_JOB, key_u64(&k, job->head.id));
    struct stopping_record stopping = {.epoch = s->epoch + (end && end->ran), .batch = spec->batch};
    int error = is_in_group(&job->head) ? end_in_group(s, lane, job, end, &stopping) : 0;
    if (!error && job_waits_for_batches(&job->head))
        error = job_batch_waiter_unlink(s, spec->after, job->head.id);
    if (!error)
        error = job_batch_waiter_count_down(s, spec->after);
    if (!error && spec->batch.len)
        error = end_in_batch(s, lane, job, end);
    if (!error && may_go_on(end) && (stopping.group.len || stopping.batch.len))
        error = stopping_put(s, job->head.id, &stopping);
    spec->batch = spec->after = SLICE_EMPTY;
    return error;
}

static int stopped(struct store *s, struct slice key, const struct stopping_record *r)
{
    struct group_edit *g = NULL;
    int error =
        r->batch.len ? job_batch_move_member(s, r->batch, 0, MEMBER_STOPPING, MEMBER_LOST) : 0;
    if (!error && r->group.len)
        error = group_edit(s, r->group, &g);
    if (error)
        return error;
    if (g) {
        group_count_down(s, g, &g->record.state.active, "active jobs");
        disown(g, key_u64_at(key, 0));
    }
    return row_drop(s, TABLE_STOPPING, key);
}

int gate_stopped(struct store *s, uint64_t id, bool goes_on)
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
    return goes_on ? stopping_put(s, id, &r) : stopped(s, key_slice(&k), &r);
}

int gate_settle(struct store *s, uint32_t most, bool *ret_more)
{
    struct key from = {0}, k;
    struct dec d;
    struct stopping_record r;
    int error;
    while ((error = row_first(s, TABLE_STOPPING, key_slice(&from), 0, &k, &d)) == 0) {
        if (k.len != sizeof(uint64_t) || !stopping_decode(&d, &r))
            return store_damaged(s, TABLE_STOPPING, key_slice(&k));
        bool over = r.epoch <= s->epoch;
        *ret_more = over && most-- == 0;
        error = over && !*ret_more ? stopped(s, key_slice(&k), &r) : 0;
        if (error || *ret_more)
            return error;
        key_after(&from, key_slice(&k));
    }
    return error == MUSTER_ENOTFOUND ? 0 : error;
}
