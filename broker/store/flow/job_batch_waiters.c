/* job_batch_waiters.c: jobs that wait for job batches. A waiter has no counter: it is checked by
 * reading all of its batches. While it is blocked, it is in the line of each batch. */
#include "broker/store/flow/inner.h"

/* Removes the first name from `names`, and reads that job batch. A batch is kept as long as a
 * waiter names it, so a missing one means damage. */
static int pop_name_and_read_batch(struct store *s, struct slice *names, struct job_batch *ret)
{
    struct slice name = job_batch_names_shift(names);
    int error = job_batch_find(s, name, ret);
    return error == MUSTER_ENOTFOUND ? store_damaged(s, TABLE_BATCH, name) : error;
}

int job_batch_waiter_decide_state(struct store *s, const struct job_spec *spec,
                                  struct job_head *head)
{
    struct job_batch job_batch;
    enum waiter_verdict all = WAITER_MAY_GO;
    for (struct slice names = spec->after; names.len;) {
        int error = pop_name_and_read_batch(s, &names, &job_batch);
        if (error)
            return error;
        enum waiter_verdict one = job_batch_waiter_verdict(&job_batch, spec->run_if);
        all = one > all ? one : all;
    }
    head->flags &= ~(uint32_t)JOB_BLOCKED;
    head->state = JOB_SCHEDULED;
    if (all == WAITER_WAITS) {
        head->flags |= JOB_BLOCKED;
    } else if (all == WAITER_BATCH_FAILED || all == WAITER_NOT_NEEDED) {
        job_make_unwanted(head, all == WAITER_NOT_NEEDED ? JOB_NOT_NEEDED : JOB_AWAITED_FAILED);
    } else {
        head->flags &= ~(uint32_t)JOB_AWAITS;
        head->state = JOB_READY;
    }
    return 0;
}

/* A completed job batch never changes again, so the waiter need not be in its line. */
int job_batch_waiter_join_lines(struct store *s, struct slice names, uint64_t id)
{
    struct key k;
    struct job_batch job_batch;
    int error = 0;
    while (names.len && !error) {
        error = pop_name_and_read_batch(s, &names, &job_batch);
        if (!error && !job_batch_all_completed(&job_batch))
            error = row_put_empty(s, TABLE_LINE, key_waiter(&k, job_batch.number, id));
    }
    return error;
}

int job_batch_waiter_leave_lines(struct store *s, struct slice names, uint64_t id)
{
    struct key k;
    struct job_batch job_batch;
    int error = 0;
    while (names.len && !error) {
        error = pop_name_and_read_batch(s, &names, &job_batch);
        if (!error)
            error = row_drop(s, TABLE_LINE, key_waiter(&k, job_batch.number, id));
    }
    return error;
}

int job_batch_waiter_count_down(struct store *s, struct slice names)
{
    struct job_batch_edit *e;
    int error = 0;
    while (names.len && !error) {
        error = job_batch_open_for_edit(s, job_batch_names_shift(&names), NULL, &e);
        if (error)
            break;
        job_batch_count_down(s, e, &e->record.waiters, "waiters");
        if (e->record.waiters == 0)
            e->record.sweep_from = 0;
    }
    return error;
}

int job_batch_waiter_next(struct store *s, const struct job_batch *job_batch, uint64_t *ret_id)
{
    struct key from, k;
    struct dec d;
    key_waiter(&from, job_batch->number, job_batch->sweep_from);
    int error = row_first(s, TABLE_LINE, key_slice(&from), from.len - sizeof(uint64_t), &k, &d);
    if (error)
        return error;
    *ret_id = k.len == KEY_LINE_BYTES ? line_key_job_id(key_slice(&k)) : 0;
    return *ret_id ? 0 : store_damaged(s, TABLE_LINE, key_slice(&k));
}
