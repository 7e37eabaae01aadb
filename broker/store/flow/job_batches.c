/* job_batches.c: keeps the counts and states of job batches, and cancels and deletes them. Many
 * jobs of a transaction share a batch, so batches are changed in memory, and each is written only
 * once. */
#include <stdlib.h>

#include "broker/store/flow/inner.h"

/* How long a job batch is kept after its last member and waiter have gone. */
#define KEPT_MS (24 * 3600000ull)

/* ---- in memory ---- */

static void edit_free(struct job_batch_edit *e)
{
    buf_fini(&e->after);
    free(e);
}

/* Adds a job batch to those in memory, with copies of the record's slices. */
static int add_batch_edit(struct store *s, struct slice name, const struct job_batch *job_batch,
                          bool stored, struct job_batch_edit **ret)
{
    struct job_batch_edit *e = calloc(1, sizeof(*e) + name.len + job_batch->queue.len);
    if (!e)
        return store_nomem(s);
    struct enc text = {(uint8_t *)(e + 1)};
    e->record = *job_batch;
    e->stored_state = stored ? job_batch_state(job_batch) : JOB_BATCH_STATE_COUNT;
    e->name = slice_of(text.at, name.len);
    enc_raw(&text, name);
    e->record.queue.data = text.at;
    enc_raw(&text, job_batch->queue);
    buf_init(&e->after, AFTER_MAX_BYTES);
    int error = buf_append(&e->after, job_batch->after.data, job_batch->after.len);
    if (!error)
        error = strmap_put(&s->flow.batches, e->name, e);
    if (error) {
        edit_free(e);
        return store_nomem(s);
    }
    e->record.after = buf_slice(&e->after);
    e->next = s->flow.edits;
    *ret = s->flow.edits = e;
    return 0;
}

int job_batch_find(struct store *s, struct slice name, struct job_batch *ret)
{
    const struct job_batch_edit *e = strmap_get(&s->flow.batches, name);
    if (e)
        *ret = e->record;
    return e ? 0 : job_batch_read(s, name, ret);
}

int job_batch_open_for_edit(struct store *s, struct slice name, const struct job_batch *fresh,
                            struct job_batch_edit **ret)
{
    struct job_batch job_batch;
    *ret = strmap_get(&s->flow.batches, name);
    if (*ret)
        return 0;
    int error = job_batch_read(s, name, &job_batch);
    if (error == MUSTER_ENOTFOUND)
        return fresh ? add_batch_edit(s, name, fresh, false, ret)
                     : store_damaged(s, TABLE_BATCH, name);
    return error ? error : add_batch_edit(s, name, &job_batch, true, ret);
}

static void free_first_edit(struct flow *flow)
{
    struct job_batch_edit *e = flow->edits;
    flow->edits = e->next;
    strmap_remove(&flow->batches, e->name);
    edit_free(e);
}

void job_batches_discard_edits(struct store *s)
{
    while (s->flow.edits)
        free_first_edit(&s->flow);
}

/* ---- writing ---- */

static int update_agenda_row(struct store *s, struct job_batch_edit *e)
{
    struct key k;
    struct job_batch *job_batch = &e->record;
    uint64_t was_ms = job_batch->agenda_ms;
    if (e->deleted || (!job_batch->sweep_from && !job_batch_is_unreferenced(job_batch)))
        job_batch->agenda_ms = 0;
    else if (!e->expires)
        job_batch->agenda_ms = job_batch->sweep_from ? AGENDA_WAITERS_MS : s->smooth_ms + KEPT_MS;
    if (job_batch->agenda_ms == was_ms)
        return 0;
    int error = was_ms ? flow_index_drop(s, key_agenda(&k, was_ms, e->name)) : 0;
    return error || !job_batch->agenda_ms
               ? error
               : flow_index_put(s, key_agenda(&k, job_batch->agenda_ms, e->name), NULL);
}

static int write_state_totals(struct store *s, const struct job_batch_totals *totals)
{
    struct key k;
    struct enc e;
    uint64_t any = 0;
    int error = row_begin(s, JOB_BATCH_STATE_COUNT * VAR_BYTES_MAX, &e);
    if (error)
        return error;
    for (int state = 0; state < JOB_BATCH_STATE_COUNT; state++) {
        enc_var(&e, totals->in_state[state]);
        any |= totals->in_state[state];
    }
    return any ? row_put(s, &e, TABLE_UNFINISHED, key_u64(&k, 0), PUT_SET)
               : row_drop(s, TABLE_UNFINISHED, key_u64(&k, 0));
}

static int insert_unfinished_row(struct store *s, const struct job_batch_edit *edit)
{
    struct key k;
    struct enc e;
    int error = row_begin(s, VAR_BYTES_MAX + edit->name.len, &e);
    if (error)
        return error;
    enc_var(&e, edit->record.created_ms);
    enc_raw(&e, edit->name);
    return row_put(s, &e, TABLE_UNFINISHED, key_u64(&k, edit->record.number), PUT_SET);
}

/* Updates the totals and table UNFINISHED. `from` is JOB_BATCH_STATE_COUNT for a new job batch, and
 * `to` is for a deleted one. */
static int update_totals_and_unfinished_index(struct store *s, struct job_batch_edit *e,
                                              enum job_batch_state from, enum job_batch_state to)
{
    struct key k;
    struct job_batch_totals totals;
    int error = job_batch_totals(s, &totals);
    if (error)
        return error;
    if (from < JOB_BATCH_STATE_COUNT)
        job_batch_count_down(s, e, &totals.in_state[from], "batches in the state");
    if (to < JOB_BATCH_STATE_COUNT)
        totals.in_state[to]++;
    e->record.ended_ms = to < JOB_BATCH_FAILED ? 0 : s->now_ms;
    if (from < JOB_BATCH_FAILED && to >= JOB_BATCH_FAILED)
        error = row_drop(s, TABLE_UNFINISHED, key_u64(&k, e->record.number));
    else if (from >= JOB_BATCH_FAILED && to < JOB_BATCH_FAILED)
        error = insert_unfinished_row(s, e);
    return error ? error : write_state_totals(s, &totals);
}

static int write_job_batch(struct store *s, struct job_batch_edit *edit)
{
    struct enc e;
    struct job_batch *job_batch = &edit->record;
    enum job_batch_state state = edit->deleted ? JOB_BATCH_STATE_COUNT : job_batch_state(job_batch);
    int error = state != edit->stored_state
                    ? update_totals_and_unfinished_index(s, edit, edit->stored_state, state)
                    : 0;
    if (!error)
        error = update_agenda_row(s, edit);
    if (error || edit->deleted)
        return error ? error : row_drop(s, TABLE_BATCH, edit->name);
    error = row_begin(s, JOB_BATCH_BOUND + job_batch->queue.len + job_batch->after.len, &e);
    if (error)
        return error;
    job_batch_encode(&e, job_batch);
    return row_put(s, &e, TABLE_BATCH, edit->name, PUT_SET);
}

int job_batches_flush(struct store *s)
{
    int error = 0;
    while (s->flow.edits && !error) {
        error = write_job_batch(s, s->flow.edits);
        free_first_edit(&s->flow);
    }
    if (!error && s->flow.batches.count != 0)
        return store_misuse(s, "changed job batches were not written", s->flow.batches.count);
    return error;
}

/* ---- counts ---- */

/* Returns a bit for each value of `run_if` whose waiters the job batch no longer blocks. */
static unsigned decided_run_if_bits(const struct job_batch *job_batch)
{
    unsigned bits = 0;
    for (enum run_if run_if = 0; job_batch->waiters && run_if <= RUN_IF_FAILED; run_if++)
        if (job_batch_waiter_verdict(job_batch, run_if) != WAITER_WAITS)
            bits |= 1u << run_if;
    return bits;
}

/* Has the waiters checked again if the job batch has decided a condition since `before`. Call this
 * after each change, because a waiter may have been blocked between two changes that cancel out. */
static void plan_waiter_recheck_if_decided(struct job_batch *job_batch, unsigned before)
{
    if (decided_run_if_bits(job_batch) & ~before)
        job_batch->sweep_from = 1;
}

/* A member that is stopping is both pending and lost. */
static bool counts_add_up(const struct job_batch *job_batch)
{
    uint64_t rest = job_batch->parked + job_batch->completed;
    return rest + job_batch->pending <= job_batch->members &&
           rest + job_batch->lost <= job_batch->members &&
           rest + job_batch->pending + job_batch->lost >= job_batch->members;
}

int job_batch_change_member_state(struct store *s, struct slice name, uint64_t id,
                                  enum member_state from, enum member_state to)
{
    struct job_batch_edit *e;
    if (from == MEMBER_COMPLETED || from == MEMBER_LOST)
        return store_misuse(s, "a member of a job batch changed after its end", id);
    if (from == to)
        return 0;
    int error = job_batch_open_for_edit(s, name, NULL, &e);
    if (error)
        return error;
    struct job_batch *job_batch = &e->record;
    unsigned before = decided_run_if_bits(job_batch);
    if (from == MEMBER_PARKED)
        job_batch_count_down(s, e, &job_batch->parked, "parked members");
    else
        job_batch_count_down(s, e, &job_batch->pending, "pending members");
    if (to == MEMBER_PENDING || to == MEMBER_STOPPING)
        job_batch->pending++;
    else if (to == MEMBER_PARKED)
        job_batch->parked++;
    else if (to == MEMBER_COMPLETED)
        job_batch->completed++;
    if (to == MEMBER_STOPPING || (to == MEMBER_LOST && from != MEMBER_STOPPING))
        job_batch->lost++;
    if (!counts_add_up(job_batch))
        job_batch_report_miscount(s, e, "members");
    if (!job_batch->failed_job && to != MEMBER_PENDING && to != MEMBER_COMPLETED) {
        job_batch->failed_job = id;
        job_batch->failed_ms = s->now_ms;
    }
    plan_waiter_recheck_if_decided(job_batch, before);
    return 0;
}

/* ---- cancelling ---- */

static int mark_batch_cancelled(struct store *s, struct slice name, const struct access *access)
{
    struct job_batch found;
    struct job_batch_edit *e;
    int error = job_batch_find(s, name, &found);
    if (error || found.cancelled || job_batch_state(&found) == JOB_BATCH_COMPLETED ||
        !access_covers(access, found.queue))
        return error == MUSTER_ENOTFOUND ? 0 : error;
    error = job_batch_open_for_edit(s, name, NULL, &e);
    if (error)
        return error;
    e->record.cancelled = true;
    job_batch_seal(s, &e->record);
    plan_waiter_recheck_if_decided(&e->record, decided_run_if_bits(&found));
    return 0;
}

/* A pattern of names matches only job batches that have not ended. */
int op_batch_cancel(struct store *s, struct batch *b, struct op *op)
{
    (void)b;
    struct key from, k;
    struct dec d;
    uint64_t last = op->batch_cancel.after;
    op->batch_cancel.last = 0;
    if (job_batch_filter_is_exact(op->batch_cancel.name))
        return mark_batch_cancelled(s, op->batch_cancel.name, op->access);
    int error = job_batches_flush(s);
    for (int n = 0; n < LOOK_MAX && s->flow.batches.count < JOB_BATCH_CANCEL_MAX && !error; n++) {
        key_after(&from, key_u64(&k, last));
        error = row_first(s, TABLE_UNFINISHED, key_slice(&from), 0, &k, &d);
        if (error)
            return error == MUSTER_ENOTFOUND ? 0 : error;
        (void)dec_var(&d);
        struct slice name = dec_rest(&d);
        if (k.len != sizeof last || !name.len)
            return store_damaged(s, TABLE_UNFINISHED, key_slice(&k));
        last = key_u64_at(key_slice(&k), 0);
        error = job_batch_filter_matches(op->batch_cancel.name, name)
                    ? mark_batch_cancelled(s, name, op->access)
                    : 0;
    }
    op->batch_cancel.last = last;
    return error;
}

/* ---- results, and the end of a batch ---- */

int job_batch_keep_result(struct store *s, struct slice name, const struct kept_result *r)
{
    struct key k;
    struct enc e;
    struct job_batch_edit *edit;
    int error = job_batch_open_for_edit(s, name, NULL, &edit);
    if (error)
        return error;
    if (s->refuse) {
        edit->record.results_dropped++;
        return 0;
    }
    edit->record.results++;
    error = row_begin(s, VAR_BYTES_MAX + r->queue.len + r->result.len, &e);
    if (error)
        return error;
    enc_bytes(&e, r->queue);
    enc_raw(&e, r->result);
    return row_put(s, &e, TABLE_RESULT, key_pair(&k, edit->record.number, r->id), PUT_SET);
}

/* Deleted results count as dropped, so that nobody mistakes the remaining ones for all results. */
int job_batch_delete_expired(struct store *s, struct slice row, uint32_t *steps_left)
{
    struct key k;
    struct job_batch_edit *e;
    struct kept_result r = {0};
    if (*steps_left == 0)
        return store_misuse(s, "no step is left to delete a job batch", 0);
    int error = job_batch_open_for_edit(s, agenda_key_batch_name(row), NULL, &e);
    if (error)
        return error;
    struct job_batch *job_batch = &e->record;
    if (job_batch->agenda_ms != agenda_key_time_ms(row) || !job_batch_is_unreferenced(job_batch))
        return store_damaged(s, TABLE_TURN, row);
    for (--*steps_left; !error; --*steps_left) {
        error = job_batch_next_result(s, job_batch, r.id, &r);
        if (!error)
            error = row_drop(s, TABLE_RESULT, key_pair(&k, job_batch->number, r.id));
        if (error)
            break;
        job_batch_count_down(s, e, &job_batch->results, "results");
        job_batch->results_dropped++;
        if (*steps_left == 0)
            break;
    }
    e->expires = true;
    e->deleted = error == MUSTER_ENOTFOUND;
    return error && !e->deleted ? error : job_batches_flush(s);
}
