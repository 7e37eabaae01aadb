/* job_batch_rows.c: encodes, decodes and reads the records of the tables BATCH, UNFINISHED and
 * RESULT. */
#include "broker/store/flow/inner.h"
#include "proto/base/text/text.h"

/* The numeric fields of a job batch's record, in the order in which they are written. */
#define JOB_BATCH_FIELDS(FIELD)                                                                    \
    FIELD(number)                                                                                  \
    FIELD(low)                                                                                     \
    FIELD(created_ms)                                                                              \
    FIELD(sealed_ms)                                                                               \
    FIELD(ended_ms)                                                                                \
    FIELD(members)                                                                                 \
    FIELD(pending)                                                                                 \
    FIELD(parked)                                                                                  \
    FIELD(completed)                                                                               \
    FIELD(lost)                                                                                    \
    FIELD(waiters)                                                                                 \
    FIELD(results)                                                                                 \
    FIELD(results_dropped)                                                                         \
    FIELD(source)                                                                                  \
    FIELD(position)                                                                                \
    FIELD(agenda_ms)                                                                               \
    FIELD(sweep_from)                                                                              \
    FIELD(failed_job)                                                                              \
    FIELD(failed_ms)

void job_batch_encode(struct enc *e, const struct job_batch *r)
{
#define FIELD(member) enc_var(e, r->member);
    JOB_BATCH_FIELDS(FIELD)
#undef FIELD
    enc_var(e, r->cancelled);
    enc_bytes(e, r->queue);
    enc_bytes(e, r->after);
}

bool job_batch_decode(struct dec *d, struct job_batch *ret)
{
#define FIELD(member) ret->member = dec_var(d);
    JOB_BATCH_FIELDS(FIELD)
#undef FIELD
    ret->cancelled = dec_upto(d, 1) != 0;
    ret->queue = dec_raw(d, dec_upto(d, NAME_MAX_BYTES));
    ret->after = dec_raw(d, dec_upto(d, AFTER_MAX_BYTES));
    return !d->bad && ret->number != 0;
}

bool result_decode(struct dec *d, struct slice key, struct kept_result *ret)
{
    ret->id = key.len == 2 * sizeof(uint64_t) ? key_u64_at(key, sizeof(uint64_t)) : 0;
    ret->queue = dec_raw(d, dec_upto(d, NAME_MAX_BYTES));
    ret->result = dec_rest(d);
    return !d->bad && ret->id != 0;
}

int job_batch_read(struct store *s, struct slice name, struct job_batch *ret)
{
    struct dec d;
    int error = row_get(s, TABLE_BATCH, name, &d);
    if (error)
        return error;
    return job_batch_decode(&d, ret) ? 0 : store_damaged(s, TABLE_BATCH, name);
}

int job_batch_seek(struct store *s, struct slice from, size_t same, struct key *ret_name,
                   struct job_batch *ret)
{
    struct dec d;
    int error = row_first(s, TABLE_BATCH, from, same, ret_name, &d);
    if (!error && (ret_name->len > NAME_MAX_BYTES || !job_batch_decode(&d, ret)))
        return store_damaged(s, TABLE_BATCH, key_slice(ret_name));
    return error;
}

int job_batch_next_result(struct store *s, const struct job_batch *job_batch, uint64_t after,
                          struct kept_result *ret)
{
    struct key from, k;
    struct dec d;
    if (!job_batch->results || after == UINT64_MAX)
        return MUSTER_ENOTFOUND;
    key_pair(&from, job_batch->number, after + 1);
    int error = row_first(s, TABLE_RESULT, key_slice(&from), sizeof(uint64_t), &k, &d);
    if (!error && !result_decode(&d, key_slice(&k), ret))
        return store_damaged(s, TABLE_RESULT, key_slice(&k));
    return error;
}

int job_batch_totals(struct store *s, struct job_batch_totals *ret)
{
    struct key from, k;
    struct dec d = {0};
    *ret = (struct job_batch_totals){0};
    int error = row_get(s, TABLE_UNFINISHED, key_u64(&k, 0), &d);
    for (int state = 0; state < JOB_BATCH_STATE_COUNT && !error; state++)
        ret->in_state[state] = dec_var(&d);
    if (!error && !d.bad)
        error = row_first(s, TABLE_UNFINISHED, key_u64(&from, 1), 0, &k, &d);
    if (!error)
        ret->oldest_ms = dec_var(&d);
    if (d.bad)
        return store_damaged(s, TABLE_UNFINISHED, key_slice(&k));
    return error == MUSTER_ENOTFOUND ? 0 : error;
}
