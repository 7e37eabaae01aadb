/* ops_job_batches.c: lists job batches and their results, and describes what a waiter waits for. */
#include "broker/store/flow/flow.h"
#include "broker/store/ops/view.h"
#include "proto/base/compare.h"

#define PAGE_BYTES (4u << 20) /* a page of results ends once it is this large */

static void fill_view(struct page *page, struct slice name, const struct job_batch *batch,
                      struct job_batch_view *ret)
{
    *ret = (struct job_batch_view){.name = page_copy(page, name), .batch = *batch};
    ret->batch.queue = page_copy(page, batch->queue);
    ret->batch.after = page_copy(page, batch->after);
}

int view_add_awaited_batch(struct store *s, struct page *page, struct job_view *job)
{
    struct job_batch batch, chosen = {0};
    struct slice chosen_name = SLICE_EMPTY;
    for (struct slice rest = job->spec.after; rest.len && !chosen.parked;) {
        struct slice name = job_batch_names_shift(&rest);
        int error = job_batch_read(s, name, &batch);
        if (error)
            return error == MUSTER_ENOTFOUND ? store_damaged(s, TABLE_BATCH, name) : error;
        bool waits =
            job_batch_waiter_verdict(&batch, (enum run_if)job->spec.run_if) == WAITER_WAITS;
        if (waits && (!chosen_name.len || batch.parked)) {
            chosen = batch;
            chosen_name = name;
        }
    }
    if (!chosen_name.len) /* the job is still blocked only because it has not been checked again */
        return 0;
    struct job_batch_view *view = page_alloc(page, sizeof *view);
    if (!view)
        return store_nomem(s);
    fill_view(page, chosen_name, &chosen, view);
    job->awaited = view;
    return 0;
}

int job_batch_skip_earlier_ids(struct store *s, struct slice wanted, uint64_t *after)
{
    struct job_batch batch;
    if (!job_batch_filter_is_exact(wanted))
        return 0;
    int error = job_batch_read(s, wanted, &batch);
    if (error)
        *after = UINT64_MAX;
    else if (*after < batch.number)
        *after = batch.number - 1;
    return error == MUSTER_ENOTFOUND ? 0 : error;
}

/* ---- hiding other queues: a batch's members may be in queues that the caller may not see ---- */

static int hide_forbidden_failed_job(struct store *s, const struct access *access,
                                     struct job_batch *batch)
{
    struct key k;
    struct record r;
    struct lane *lane = NULL;
    struct history_entry entry;
    struct history_peek ended = {0};
    uint64_t id = batch->failed_job;
    int error = job_get(s, id, &r);
    if (!error)
        error = lane_of_record(s, r.head.lane, TABLE_JOB, key_u64(&k, id), &lane);
    else if (error == MUSTER_ENOTFOUND && history_find(s, id, &entry))
        error = history_peek(s, &entry, &ended);
    if (error || !access_covers(access, lane ? lane->queue_name : ended.queue))
        batch->failed_job = 0;
    return error == MUSTER_ENOTFOUND ? 0 : error;
}

static int hide_forbidden_awaited_batches(struct store *s, const struct access *access,
                                          struct page *page, struct job_batch *batch)
{
    uint8_t *names = page_alloc(page, batch->after.len);
    struct enc shown = {names};
    if (!names)
        return store_nomem(s);
    for (struct slice rest = batch->after; rest.len;) {
        struct job_batch awaited;
        struct slice name = job_batch_names_shift(&rest);
        int error = job_batch_read(s, name, &awaited);
        if (error && error != MUSTER_ENOTFOUND)
            return error;
        if (error || !access_covers(access, awaited.queue))
            continue;
        if (shown.at != names)
            enc_raw(&shown, slice_str(","));
        enc_raw(&shown, name);
    }
    batch->after = slice_of(names, (size_t)(shown.at - names));
    return 0;
}

static int hide_forbidden_references(struct store *s, struct op *op, struct page *page)
{
    int error = history_flush(s);
    for (uint32_t i = 0; i < op->batches.count && !error; i++) {
        struct job_batch *batch = &op->batches.views[i].batch;
        if (batch->failed_job)
            error = hide_forbidden_failed_job(s, op->access, batch);
        if (!error && batch->after.len)
            error = hide_forbidden_awaited_batches(s, op->access, page, batch);
    }
    return error;
}

/* ---- one batch ---- */

/* Reads the job batch with this name. If it is missing or forbidden, sets op->result and returns
 * 0. */
static int read_batch_or_refuse(struct store *s, struct op *op, struct slice name,
                                struct job_batch *ret)
{
    int error = job_batch_read(s, name, ret);
    if (error == MUSTER_ENOTFOUND)
        op->result = error;
    else if (!error && !access_covers(op->access, ret->queue))
        op->result = MUSTER_EDENIED;
    return op->result ? 0 : error;
}

/* Adds the members that are in `state` (as in OP_LIST) to the answer. The job batch has `count` of
 * them. */
static int add_members_in_state(struct store *s, struct op *op, struct page *page, int state,
                                uint64_t count)
{
    struct op found = {.type = OP_LIST, .access = op->access};
    found.list.state = state;
    found.list.search.batch = op->batches.name;
    found.list.limit = (uint32_t)min_u64(count, HOLDERS_MAX - op->batches.holder_count);
    found.list.preview = PREVIEW_MIN;
    int error = found.list.limit ? op_list(s, NULL, &found) : 0;
    for (uint32_t i = 0; i < found.list.count && !error; i++) {
        const struct job_view *job = &found.list.views[i];
        struct job_batch_holder *to = &op->batches.holders[op->batches.holder_count++];
        *to = (struct job_batch_holder){job->id, job->head.state, page_copy(page, job->queue),
                                        page_copy(page, job->kind)};
    }
    blob_unref(found.memory);
    return error;
}

static bool matches_state(const struct op *op, const struct job_batch *batch)
{
    return op->batches.state == JOB_BATCH_STATE_COUNT ||
           op->batches.state == job_batch_state(batch);
}

static int describe_one_batch(struct store *s, struct op *op, struct page *page)
{
    struct job_batch batch;
    int error = read_batch_or_refuse(s, op, op->batches.name, &batch);
    if (error || op->result || !matches_state(op, &batch))
        return error;
    op->batches.holders = page_alloc(page, HOLDERS_MAX * sizeof *op->batches.holders);
    if (!op->batches.holders)
        return store_nomem(s);
    fill_view(page, op->batches.name, &batch, &op->batches.views[op->batches.count++]);
    error = add_members_in_state(s, op, page, JOB_PARKED, batch.parked);
    return error ? error : add_members_in_state(s, op, page, LIST_PENDING, batch.pending);
}

/* ---- a list of batches ---- */

static int list_job_batches(struct store *s, struct op *op, struct page *page)
{
    struct key from, name;
    struct job_batch batch;
    struct slice prefix = op->batches.name;
    if (prefix.len > 0)
        prefix.len--;                    /* removes the pattern's star */
    key_after(&from, op->batches.after); /* ends in NUL, which no name contains */
    if (prefix.len && memcmp(from.bytes, prefix.data, min_u64(from.len, prefix.len)) < 0)
        key_copy(&from, prefix);
    for (uint32_t rows_read = 0;; rows_read++) {
        int error = job_batch_seek(s, key_slice(&from), 0, &name, &batch);
        if (error || !job_batch_filter_matches(op->batches.name, key_slice(&name)))
            return error == MUSTER_ENOTFOUND ? 0 : error;
        if (rows_read == LOOK_MAX || op->batches.count == op->batches.limit) {
            op->batches.last = page_copy(page, slice_of(from.bytes, from.len - 1));
            return 0;
        }
        if (access_covers(op->access, batch.queue) && matches_state(op, &batch))
            fill_view(page, key_slice(&name), &batch, &op->batches.views[op->batches.count++]);
        key_after(&from, key_slice(&name));
    }
}

int op_batches(struct store *s, struct batch *b, struct op *op)
{
    (void)b;
    struct page *page = page_new();
    op->batches.views =
        page ? page_alloc(page, op->batches.limit * sizeof *op->batches.views) : NULL;
    if (!op->batches.views)
        return page_answer(page, op, store_nomem(s));
    op->result = 0;
    op->batches.count = op->batches.holder_count = 0;
    op->batches.last = SLICE_EMPTY;
    int error = flow_flush(s);
    if (!error)
        error = job_batch_filter_is_exact(op->batches.name) ? describe_one_batch(s, op, page)
                                                            : list_job_batches(s, op, page);
    if (!error && !access_is_whole(op->access))
        error = hide_forbidden_references(s, op, page);
    return page_answer(page, op, error);
}

int op_batch_totals(struct store *s, struct batch *b, struct op *op)
{
    (void)b;
    int error = flow_flush(s);
    return error ? error : job_batch_totals(s, &op->batch_totals);
}

/* ---- results ---- */

static int list_results(struct store *s, struct op *op, struct page *page,
                        const struct job_batch *batch)
{
    struct kept_result r;
    uint64_t after = op->batch_results.after;
    for (uint32_t rows_read = 0;; rows_read++, after = r.id) {
        int error = job_batch_next_result(s, batch, after, &r);
        if (error)
            return error == MUSTER_ENOTFOUND ? 0 : error;
        if (rows_read == LOOK_MAX || op->batch_results.count == op->batch_results.limit ||
            page_used(page) >= PAGE_BYTES) {
            op->batch_results.last = after;
            return 0;
        }
        if (!access_covers(op->access, r.queue))
            continue;
        struct kept_result *to = &op->batch_results.rows[op->batch_results.count++];
        *to = (struct kept_result){r.id, page_copy(page, r.queue), page_copy(page, r.result)};
    }
}

int op_batch_results(struct store *s, struct batch *b, struct op *op)
{
    (void)b;
    struct job_batch batch = {0};
    struct page *page = page_new();
    op->batch_results.rows =
        page ? page_alloc(page, op->batch_results.limit * sizeof *op->batch_results.rows) : NULL;
    if (!op->batch_results.rows)
        return page_answer(page, op, store_nomem(s));
    op->result = 0;
    op->batch_results.count = 0;
    op->batch_results.last = 0;
    int error = flow_flush(s);
    error = error ? error : read_batch_or_refuse(s, op, op->batch_results.name, &batch);
    if (!error && !op->result && batch.results_dropped)
        op->result = MUSTER_EDISK_RESERVE;
    if (!error && !op->result)
        error = list_results(s, op, page, &batch);
    return page_answer(page, op, error);
}
