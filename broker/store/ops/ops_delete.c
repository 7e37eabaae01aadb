/* ops_delete.c: deletes finished jobs at a user's request. Their idempotency keys and all counts
 * stay. A result that a job batch keeps becomes null. */
#include <stdlib.h>

#include "broker/store/flow/flow.h"
#include "proto/base/compare.h"

/* A job whose result may be kept by a job batch. */
struct member {
    uint64_t id; /* must be first, for compare_u64() */
    struct job_view *view;
};

static int erase_kept_result(struct store *s, const struct op *op, struct slice key, struct dec *d,
                             struct job_view *view)
{
    struct kept_result r;
    struct enc e;
    if (!result_decode(d, key, &r))
        return store_damaged(s, TABLE_RESULT, key);
    if (!r.result.len || !access_covers(op->access, r.queue))
        return 0;
    int error = row_begin(s, VAR_BYTES_MAX + r.queue.len, &e);
    if (error)
        return error;
    enc_bytes(&e, r.queue);
    view->error = 0;
    return row_put(s, &e, TABLE_RESULT, key, PUT_SET);
}

/* A kept result may outlast its job in the history, and then nothing says which job batch has it.
 * So this searches every job batch that keeps results, by merging the sorted IDs with the batch's
 * rows. */
static int erase_results_kept_by_batches(struct store *s, const struct op *op,
                                         struct member *members, uint32_t count)
{
    struct key from, k;
    struct dec d;
    uint64_t job_batch = 0;
    qsort(members, count, sizeof *members, compare_u64);
    for (uint32_t at = 0;;) {
        int error =
            row_first(s, TABLE_RESULT, key_pair(&from, job_batch, members[at].id), 0, &k, &d);
        if (error)
            return error == MUSTER_ENOTFOUND ? 0 : error;
        if (k.len != from.len || key_u64_at(key_slice(&k), 0) == UINT64_MAX)
            return store_damaged(s, TABLE_RESULT, key_slice(&k));
        uint64_t id = key_u64_at(key_slice(&k), sizeof job_batch);
        at = key_u64_at(key_slice(&k), 0) == job_batch ? at : 0;
        job_batch = key_u64_at(key_slice(&k), 0);
        while (at < count && members[at].id < id)
            at++;
        if (at < count && members[at].id == id)
            error = erase_kept_result(s, op, key_slice(&k), &d, members[at++].view);
        if (error)
            return error;
        if (at == count) {
            job_batch++;
            at = 0;
        }
    }
}

static int delete_finished_job(struct store *s, const struct op *op, struct job_view *view)
{
    struct history_entry entry;
    enum job_state state = view->head.state;
    if (view->error) /* if the job has only lapsed, its bytes are still there */
        return history_find(s, view->id, &entry) ? history_erase(s, &entry) : 0;
    bool finished = state == JOB_COMPLETED || state == JOB_CANCELLED || state == JOB_EXPIRED;
    bool visible = access_covers(op->access, view->queue);
    if (visible && !finished)
        view->error = MUSTER_ESTATE;
    else if (!visible || !history_find(s, view->id, &entry))
        /* The same answer hides the job of a forbidden queue, and answers a repeated delete. */
        view->error = MUSTER_EGONE;
    return view->error ? 0 : history_erase(s, &entry);
}

int op_delete(struct store *s, struct batch *b, struct op *op)
{
    uint32_t count = (uint32_t)(op->jobs.column.len / sizeof(uint64_t)), member_count = 0;
    uint64_t *ids = batch_alloc(b, count * sizeof *ids);
    struct member *members = batch_alloc(b, count * sizeof *members);
    if (!ids || !members)
        return store_nomem(s);
    for (uint32_t i = 0; i < count; i++)
        ids[i] = slice_u64_at(op->jobs.column, i);
    op->jobs.ids = ids;
    op->jobs.count = count;
    op->jobs.lane_probe = true;
    op->jobs.preview = PREVIEW_MIN;
    int error = op_jobs(s, b, op);
    for (uint32_t i = 0; i < count && !error; i++) {
        struct job_view *view = &op->jobs.views[i];
        bool forgotten = view->error == MUSTER_EGONE;
        error = delete_finished_job(s, op, view);
        if (forgotten || (!view->error && view->spec.keep_result))
            members[member_count++] = (struct member){view->id, view};
    }
    return error || !member_count ? error
                                  : erase_results_kept_by_batches(s, op, members, member_count);
}
