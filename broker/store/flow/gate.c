/* gate.c: the gate that every job of a group passes to become ready, and the group's counts. */
#include "broker/store/flow/inner.h"

#define PLACE_FLAGS (JOB_BLOCKED | JOB_RESERVED | JOB_CHARGED)

static int group_of(struct store *s, const struct lane *lane, const struct job_spec *spec,
                    struct group **ret)
{
    struct key k;
    if (spec->group_key.len > KEY_MAX_BYTES)
        return store_misuse(s, "the name of a group is too long", spec->group_key.len);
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

/* ---- counts ---- */

static int enter(struct store *s, struct group *g, const struct job_head *head, bool ordered)
{
    struct key k;
    struct enc e;
    struct group_record *r = &g->record;
    r->state.active += head->state == JOB_READY;
    r->state.reserved += (head->flags & JOB_RESERVED) != 0;
    if (!(head->flags & JOB_BLOCKED))
        return 0;
    if (r->state.blocked++ == 0)
        r->line = head->id;
    struct line_record job = in_line(head, ordered);
    int error = row_begin(s, LINE_BOUND, &e);
    if (error)
        return error;
    line_encode(&e, &job);
    return row_put(s, &e, TABLE_LINE, key_line(&k, r->line, &job), PUT_NEW);
}

static int leave(struct store *s, struct group *g, const struct job_head *head, bool ordered)
{
    struct key k;
    struct group_record *r = &g->record;
    r->state.active -= head->state == JOB_READY && r->state.active > 0;
    r->state.reserved -= head->flags & JOB_RESERVED && r->state.reserved > 0;
    if (!(head->flags & JOB_BLOCKED))
        return 0;
    struct line_record job = in_line(head, ordered);
    key_line(&k, r->line, &job);
    r->state.blocked -= r->state.blocked > 0;
    if (!r->state.blocked)
        r->line = 0;
    return row_drop(s, TABLE_LINE, key_slice(&k));
}

int gate_move(struct store *s, struct group *g, const struct job_head *old,
              const struct job_head *head, bool ordered)
{
    int error = leave(s, g, old, ordered);
    return error ? error : enter(s, g, head, ordered);
}

/* ---- the gate ---- */

void gate_admit(struct group *g, struct job_head *head, bool ordered)
{
    head->state = JOB_READY;
    head->flags &= ~(uint32_t)PLACE_FLAGS;
    if (group_limit(&g->record.state, &g->each_group).rate_count)
        head->flags |= JOB_RESERVED;
    if (ordered)
        g->record.state.owner = head->id;
}

static void disown(struct group *g, uint64_t id)
{
    if (g->record.state.owner == id)
        g->record.state.owner = 0;
}

/* Only the first job of an idle group goes straight through. The others wait for OP_UNBLOCK, which
 * knows whose turn it is. */
static void pass(const struct store *s, struct group *g, struct job_head *head, bool ordered)
{
    const struct group_state *state = &g->record.state;
    if (!state->active && !state->blocked &&
        group_verdict(s, g, head->id, ordered).obstacle == GROUP_FREE) {
        gate_admit(g, head, ordered);
    } else {
        head->state = JOB_SCHEDULED;
        head->flags = (head->flags & ~(uint32_t)PLACE_FLAGS) | JOB_BLOCKED;
    }
}

/* The rate counts from the start, because a job can be ready for any length of time. */
static void charge(const struct store *s, struct group *g, const struct job_head *head)
{
    struct group_state *state = &g->record.state;
    struct limit limit = group_limit(state, &g->each_group);
    if (head->flags & JOB_RESERVED && limit.rate_count)
        state->paid_ns = rate_charge(&limit, state->paid_ns, s->smooth_ms);
}

int gate_submit(struct store *s, const struct lane *lane, struct job_head *head,
                const struct job_spec *spec)
{
    struct group *g;
    head->flags |= JOB_GROUPED;
    if (head->state != JOB_READY)
        return 0;
    int error = group_of(s, lane, spec, &g);
    if (error)
        return error;
    pass(s, g, head, spec->ordered);
    return enter(s, g, head, spec->ordered);
}

int gate_update(struct store *s, const struct lane *lane, const struct op *op,
                const struct record *old, struct job_head *head)
{
    struct group *g;
    bool ordered = old->spec.ordered;
    int error = group_of(s, lane, &old->spec, &g);
    if (!error)
        error = leave(s, g, &old->head, ordered);
    if (error)
        return error;
    head->flags = (head->flags & ~(uint32_t)JOB_STORE_FLAGS) | (old->head.flags & JOB_STORE_FLAGS);
    if (head->state != JOB_READY) {
        head->flags &= ~(uint32_t)PLACE_FLAGS;
    } else if (old->head.state != JOB_READY || op->update.requeue) {
        pass(s, g, head, ordered);
    } else if (op->update.starts) {
        charge(s, g, head);
        job_note_start(head, &old->spec);
    }
    if (head->state == JOB_PARKED && old->spec.skip_parked)
        disown(g, head->id);
    return enter(s, g, head, ordered);
}

/* ---- ends. A cancelled run keeps its slot and its group for as long as it may go on. ---- */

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

int gate_end(struct store *s, const struct lane *lane, const struct record *job,
             const struct end_row *end)
{
    struct group *g;
    int error = group_of(s, lane, &job->spec, &g); /* from here on, its slices may be invalid */
    if (!error)
        error = leave(s, g, &job->head, job->spec.ordered);
    if (error)
        return error;
    if (!end || !end->by_hand || !(end->ran || end->doubt)) {
        disown(g, job->head.id);
        return 0;
    }
    g->record.state.active++;
    return stopping_put(s, job->head.id,
                        &(struct stopping_record){.epoch = s->epoch + end->ran, .group = g->key});
}

static int stopped(struct store *s, struct slice key, const struct stopping_record *r)
{
    struct group *g;
    int error = group_edit(s, r->group, &g);
    if (error)
        return error;
    g->record.state.active -= g->record.state.active > 0;
    disown(g, key_u64_at(key, 0));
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

int gate_settle(struct store *s)
{
    struct key from = {0}, k;
    struct dec d;
    struct stopping_record r;
    int error;
    while ((error = row_first(s, TABLE_STOPPING, key_slice(&from), 0, &k, &d)) == 0) {
        if (k.len != sizeof(uint64_t) || !stopping_decode(&d, &r))
            return store_damaged(s, TABLE_STOPPING, key_slice(&k));
        error = r.epoch <= s->epoch ? stopped(s, key_slice(&k), &r) : 0;
        if (error)
            return error;
        key_after(&from, key_slice(&k));
    }
    return error == MUSTER_ENOTFOUND ? 0 : error;
}
