/* job_batch_submit.c: decides whether job batches accept the jobs of a SUBMIT, and updates the
 * batches.
 *
 * These rules prevent cycles of waiting without a search. No job waits for an open batch, so its
 * members may wait for anything. A new member of a sealed batch may wait only for batches that have
 * completed, or that are younger than its own and wait only for younger ones. The field `low`
 * records the oldest batch that a batch depends on. */
#include "broker/store/flow/inner.h"

/* A job batch that does not exist is returned with all fields 0, including its number. */
static int find_batch_or_empty(struct store *s, struct slice name, struct job_batch *ret)
{
    int error = name.len ? job_batch_find(s, name, ret) : MUSTER_ENOTFOUND;
    if (error)
        *ret = (struct job_batch){0};
    return error == MUSTER_ENOTFOUND ? 0 : error;
}

static bool is_batch_access_denied(const struct op *op, const struct job_batch *job_batch)
{
    return job_batch->number && !access_covers(op->access, job_batch->queue);
}

/* The name of the job batch that records how much of the jobs' source has been submitted. */
static struct slice batch_name_tracking_source(const struct op *op)
{
    return op->submit.spec->batch.len ? op->submit.spec->batch : op->submit.spec->after;
}

/* Keeps the first reason for a refusal, except that SUBMIT_DENIED replaces any other. */
static void set_refusal_if(bool wrong, enum submit_outcome why, struct job_batch_outcome *result)
{
    if (wrong && (result->outcome == SUBMIT_NEW || why == SUBMIT_DENIED))
        result->outcome = (uint8_t)why;
}

static int check_source_position(struct store *s, const struct op *op,
                                 struct job_batch_outcome *result)
{
    struct job_batch job_batch;
    const struct job_batch_terms *terms = &op->submit.terms;
    int error = find_batch_or_empty(s, batch_name_tracking_source(op), &job_batch);
    bool fits = (!job_batch.number || job_batch.source == terms->source) &&
                terms->position <= job_batch.position;
    set_refusal_if(!fits, SUBMIT_BATCH_CONFLICT, result);
    uint64_t ahead = fits ? job_batch.position - terms->position : 0;
    result->known = ahead < op->submit.count ? (uint32_t)ahead : op->submit.count;
    return error;
}

int job_batches_check_submit(struct store *s, const struct op *op, struct job_batch_outcome *ret)
{
    const struct job_spec *spec = op->submit.spec;
    struct job_batch own, job_batch;
    int error = op->submit.terms.source ? check_source_position(s, op, ret) : 0;
    if (!error)
        error = find_batch_or_empty(s, spec->batch, &own);
    if (error)
        return error;
    set_refusal_if(is_batch_access_denied(op, &own), SUBMIT_DENIED, ret);
    set_refusal_if(own.cancelled || (own.sealed_ms && !own.pending), SUBMIT_BATCH_ENDED, ret);
    for (struct slice names = spec->after; names.len && !error;) {
        struct slice name = job_batch_names_shift(&names);
        error = find_batch_or_empty(s, name, &job_batch);
        set_refusal_if(is_batch_access_denied(op, &job_batch), SUBMIT_DENIED, ret);
        set_refusal_if(job_batch.members < op->submit.terms.expect, SUBMIT_TOO_FEW_MEMBERS, ret);
        bool leads_back =
            own.sealed_ms && job_batch.low <= own.number && !job_batch_all_completed(&job_batch);
        set_refusal_if(leads_back || slice_eq(name, spec->batch), SUBMIT_BATCH_CYCLE, ret);
    }
    if (ret->outcome == SUBMIT_DENIED)
        ret->known = 0;
    return error;
}

int job_batch_check_duplicate(struct store *s, const struct job_spec *spec, uint64_t id,
                              bool *ret_missed)
{
    struct record job;
    struct history_peek ended;
    struct job_batch own;
    int error = job_get(s, id, &job);
    *ret_missed = !error && !slice_eq(job.spec.batch, spec->batch);
    if (error != MUSTER_ENOTFOUND)
        return error;
    error = history_peek_id(s, id, &ended);
    *ret_missed = !error && !slice_eq(ended.batch, spec->batch) &&
                  (spec->keep_result || ended.state != JOB_COMPLETED);
    if (error != MUSTER_ENOTFOUND)
        return error;
    /* The job has left the history, so we assume that it completed. If it is older than the batch,
     * it cannot have been a member. */
    error = find_batch_or_empty(s, spec->batch, &own);
    *ret_missed = spec->keep_result && (!own.number || id < own.number);
    return error;
}

/* A new job batch gets the submit's first job ID as its number. Several batches that one submit
 * creates thus share a number. That is harmless: all but the jobs' own batch are empty and
 * completed, so they have no rows that are keyed by number. */
static int find_or_create_batch(struct store *s, const struct lane *lane, struct slice name,
                                uint64_t id, struct job_batch_edit **ret)
{
    const struct job_batch fresh = {
        .number = id, .low = id, .created_ms = s->now_ms, .queue = lane->queue_name};
    return job_batch_open_for_edit(s, name, &fresh, ret);
}

static int record_batch_dependency(struct store *s, struct job_batch_edit *own,
                                   const struct job_batch_edit *awaited)
{
    struct job_batch *job_batch = &own->record;
    uint32_t count = job_batch_names_count(job_batch->after);
    if (!job_batch_all_completed(&awaited->record) && awaited->record.low < job_batch->low)
        job_batch->low = awaited->record.low;
    if (count == AFTER_NAMES_MAX || job_batch_names_contain(job_batch->after, awaited->name))
        return 0;
    int error = count > 0 ? buf_append(&own->after, ",", 1) : 0;
    if (!error)
        error = buf_append(&own->after, awaited->name.data, awaited->name.len);
    if (error)
        return store_nomem(s);
    job_batch->after = buf_slice(&own->after);
    return 0;
}

int job_batches_seal_awaited(struct store *s, const struct op *op, const struct lane *lane)
{
    const struct job_spec *spec = op->submit.spec;
    struct job_batch_edit *own = NULL, *e;
    int error =
        spec->batch.len ? find_or_create_batch(s, lane, spec->batch, op->submit.first_id, &own) : 0;
    for (struct slice names = spec->after; names.len && !error;) {
        error =
            find_or_create_batch(s, lane, job_batch_names_shift(&names), op->submit.first_id, &e);
        if (!error)
            job_batch_seal(s, &e->record);
        if (!error && own)
            error = record_batch_dependency(s, own, e);
    }
    return error;
}

static int add_member_and_waiter_counts(struct store *s, const struct op *op,
                                        const struct lane *lane, uint64_t count)
{
    const struct job_spec *spec = op->submit.spec;
    struct job_batch_edit *e;
    int error = 0;
    for (struct slice names = spec->after; names.len && !error;) {
        error = job_batch_open_for_edit(s, job_batch_names_shift(&names), NULL, &e);
        if (!error)
            e->record.waiters += count;
    }
    if (error || !spec->batch.len)
        return error;
    error = find_or_create_batch(s, lane, spec->batch, op->submit.first_id, &e);
    if (!error) {
        e->record.members += count;
        e->record.pending += count;
    }
    return error;
}

int job_batches_record_submit(struct store *s, const struct op *op, const struct lane *lane,
                              const struct job_batch_outcome *result, uint64_t fresh)
{
    const struct job_batch_terms *terms = &op->submit.terms;
    struct job_batch_edit *e;
    bool advances = terms->source && result->known < op->submit.count;
    bool seals = terms->seal && op->submit.spec->batch.len;
    int error = fresh ? add_member_and_waiter_counts(s, op, lane, fresh) : 0;
    if (error || result->outcome != SUBMIT_NEW || !(advances || seals))
        return error;
    error = find_or_create_batch(s, lane, batch_name_tracking_source(op), op->submit.first_id, &e);
    if (!error && advances) {
        e->record.source = terms->source;
        e->record.position = terms->position + op->submit.count;
    }
    if (!error && seals)
        job_batch_seal(s, &e->record);
    return error;
}
