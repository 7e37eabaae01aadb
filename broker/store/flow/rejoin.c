/* rejoin.c: puts groups, job batches and their jobs back into a store that is being rebuilt. The
 * rows may be from different commits, so the gate's rules are applied to them again. */
#include "broker/store/flow/inner.h"

int group_restore_settings(struct store *s, struct slice key, const struct group_state *old)
{
    struct group_edit *g;
    int error = group_open_for_edit(s, key, &g);
    if (!error)
        g->record.state = (struct group_state){
            .owner = old->owner, .paid_ns = old->paid_ns, .hold = old->hold, .own = old->own};
    return error;
}

/* Writing an ended job batch sets its end time to the store's clock. Alerts depend on that time, so
 * the clock is set back to the original end meanwhile. */
int job_batch_rebuild(struct store *s, struct slice name, const struct job_batch *job_batch)
{
    struct job_batch_edit *e;
    uint64_t now_ms = s->now_ms;
    int error = job_batch_open_for_edit(s, name, job_batch, &e);
    if (error)
        return error;
    e->record.agenda_ms = e->record.sweep_from = 0;
    s->now_ms = job_batch->ended_ms ? job_batch->ended_ms : now_ms;
    error = job_batches_flush(s);
    s->now_ms = now_ms;
    return error;
}

static bool should_own_group(const struct job_head *head, const struct job_spec *spec)
{
    bool skipped = head->state == JOB_PARKED && spec->skip_parked;
    return spec->ordered && !skipped && (head->state == JOB_READY || job_has_failed(head));
}

static int join_group_blocking_if_needed(struct store *s, const struct lane *lane,
                                         struct job_head *head, const struct job_spec *spec)
{
    static const struct job_head outside = {.state = JOB_PARKED};
    struct key k;
    struct group_edit *g;
    int error = group_open_for_edit(s, key_group(&k, lane->queue_name, spec->group_key), &g);
    if (error)
        return error;
    enum group_obstacle obstacle = group_verdict(s, g, head->id, spec->ordered).obstacle;
    if (head->state == JOB_READY && (obstacle == GROUP_OWNED || obstacle == GROUP_FULL)) {
        gate_mark_blocked(head);
        head->run++; /* a worker may still have the previous run */
    }
    if (!g->record.state.owner && should_own_group(head, spec))
        g->record.state.owner = head->id;
    return gate_update_counts_and_line(s, g, &outside, head, spec->ordered);
}

int gate_on_salvaged_job(struct store *s, const struct lane *lane, struct job_head *head,
                         const struct job_spec *spec)
{
    if (job_waits_for_batches(head)) {
        head->state = JOB_READY;
        return gate_on_submit(s, lane, head, spec);
    }
    bool in_group = spec->group_key.len && !(head->flags & JOB_AWAITS);
    return in_group ? join_group_blocking_if_needed(s, lane, head, spec) : 0;
}
