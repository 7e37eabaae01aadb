/* job_batch_submit.c: whether batches take the jobs of a SUBMIT, and what that does to them.
 *
 * There are no cycles, and no search for them. Nobody waits for an open batch, so its members may
 * wait for anything. A new member of a sealed batch may wait only for completed batches, and for
 * those that are younger than its own together with all that they wait for: see `low`. */
#include "broker/store/flow/inner.h"

/* A batch that does not exist reads as one with the number 0. */
static int find(struct store *s, struct slice name, struct job_batch *ret)
{
    int error = name.len ? job_batch_find(s, name, ret) : MUSTER_ENOTFOUND;
    if (error)
        *ret = (struct job_batch){0};
    return error == MUSTER_ENOTFOUND ? 0 : error;
}

static bool is_denied(const struct op *op, const struct job_batch *job_batch)
{
    return job_batch->number && !access_covers(op->access, job_batch->queue);
}

/* The batch that records the jobs' source. */
static struct slice recorder(const struct op *op)
{
    return op->submit.spec->batch.len ? op->submit.spec->batch : op->submit.spec->after;
}

/* The first reason stays, but `denied` hides all others. */
static void refuse_if(bool wrong, enum submit_outcome why, struct job_batch_outcome *a)
{
    if (wrong && (a->outcome == SUBMIT_NEW || why == SUBMIT_DENIED))
        a->outcome = (uint8_t)why;
}

static int check_source(struct store *s, const struct op *op, struct job_batch_outcome *a)
{
    struct job_batch job_batch;
    const struct job_batch_terms *terms = &op->submit.terms;
    int error = find(s, recorder(op), &job_batch);
    bool fits = (!job_batch.number || job_batch.source == terms->source) &&
                terms->position <= job_batch.position;
    refuse_if(!fits, SUBMIT_BATCH_CONFLICT, a);
    uint64_t ahead = fits ? job_batch.position - terms->position : 0;
    a->known = ahead < op->submit.count ? (uint32_t)ahead : op->submit.count;
    return error;
}

int job_batches_check_submit(struct store *s, const struct op *op, struct job_batch_outcome *ret)
{
    const struct job_spec *spec = op->submit.spec;
    struct job_batch own, job_batch;
    int error = op->submit.terms.source ? check_source(s, op, ret) : 0;
    if (!error)
        error = find(s, spec->batch, &own);
    if (error)
        return error;
    refuse_if(is_denied(op, &own), SUBMIT_DENIED, ret);
    refuse_if(own.cancelled || (own.sealed_ms && !own.pending), SUBMIT_BATCH_ENDED, ret);
    for (struct slice names = spec->after; names.len && !error;) {
        struct slice name = job_batch_names_shift(&names);
        error = find(s, name, &job_batch);
        refuse_if(is_denied(op, &job_batch), SUBMIT_DENIED, ret);
        refuse_if(job_batch.members < op->submit.terms.expect, SUBMIT_TOO_FEW_MEMBERS, ret);
        bool leads_back =
            own.sealed_ms && job_batch.low <= own.number && !job_batch_is_complete(&job_batch);
        refuse_if(leads_back || slice_eq(name, spec->batch), SUBMIT_BATCH_CYCLE, ret);
    }
    if (ret->outcome == SUBMIT_DENIED)
        ret->known = 0;
    return error;
}

/* Creates it if necessary. Batches that one job creates have the same number, but all except its
 * own are empty and completed, and have no rows by number. */
static int need(struct store *s, const struct lane *lane, struct slice name, uint64_t id,
                struct job_batch_edit **ret)
{
    const struct job_batch fresh = {
        .number = id, .low = id, .created_ms = s->now_ms, .queue = lane->queue_name};
    return job_batch_edit(s, name, &fresh, ret);
}

static int note_awaited(struct store *s, struct job_batch_edit *own,
                        const struct job_batch_edit *awaited)
{
    struct job_batch *job_batch = &own->record;
    uint32_t count = job_batch_names_count(job_batch->after);
    if (!job_batch_is_complete(&awaited->record) && awaited->record.low < job_batch->low)
        job_batch->low = awaited->record.low;
    if (count == AFTER_NAMES_MAX || job_batch_names_have(job_batch->after, awaited->name))
        return 0;
    if (buf_append(&own->after, ",", count > 0) ||
        buf_append(&own->after, awaited->name.data, awaited->name.len))
        return store_nomem(s);
    job_batch->after = buf_slice(&own->after);
    return 0;
}

int job_batches_seal_awaited(struct store *s, const struct op *op, const struct lane *lane)
{
    const struct job_spec *spec = op->submit.spec;
    struct job_batch_edit *own = NULL, *e;
    int error = spec->batch.len ? need(s, lane, spec->batch, op->submit.first_id, &own) : 0;
    for (struct slice names = spec->after; names.len && !error;) {
        error = need(s, lane, job_batch_names_shift(&names), op->submit.first_id, &e);
        if (!error)
            job_batch_seal(s, &e->record);
        if (!error && own)
            error = note_awaited(s, own, e);
    }
    return error;
}

static int count_jobs(struct store *s, const struct op *op, const struct lane *lane, uint64_t count)
{
    const struct job_spec *spec = op->submit.spec;
    struct job_batch_edit *e;
    int error = 0;
    for (struct slice names = spec->after; names.len && !error;) {
        error = job_batch_edit(s, job_batch_names_shift(&names), NULL, &e);
        if (!error)
            e->record.waiters += count;
    }
    if (error || !spec->batch.len)
        return error;
    error = need(s, lane, spec->batch, op->submit.first_id, &e);
    if (!error) {
        e->record.members += count;
        e->record.pending += count;
    }
    return error;
}

int job_batches_record_submit(struct store *s, const struct op *op, const struct lane *lane,
                              const struct job_batch_outcome *a, uint64_t fresh)
{
    const struct job_batch_terms *terms = &op->submit.terms;
    struct job_batch_edit *e;
    bool advances = terms->source && a->known < op->submit.count;
    bool seals = terms->seal && op->submit.spec->batch.len;
    int error = fresh ? count_jobs(s, op, lane, fresh) : 0;
    if (error || a->outcome != SUBMIT_NEW || !(advances || seals))
        return error;
    error = need(s, lane, recorder(op), op->submit.first_id, &e);
    if (!error && advances) {
        e->record.source = terms->source;
        e->record.position = terms->position + op->submit.count;
    }
    if (!error && seals)
        job_batch_seal(s, &e->record);
    return error;
}
